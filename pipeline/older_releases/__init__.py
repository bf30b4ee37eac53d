"""What exists only for projects and programs of older releases. tests/releases/ has a project of each.

up to   what
0.1.0   keys.py finds its results
0.3.0   projects.py mends its store, and warns of its blurs

Two files cannot stand here:

0.1.0   io/weights.py, a name that people's back-ends import
0.4.0   apps/person/figure/nearest_person.py, because it is a part of an application
"""
