"""Searches a graph, such as that of the stages or of imports."""

from collections.abc import Callable, Iterable


def reachable[Node](starts: Iterable[Node], neighbours: Callable[[Node], Iterable[Node]]) -> set[Node]:
    """Returns all nodes of a graph that can be reached from `starts`, including `starts`."""
    visited: set[Node] = set()
    todo = list(starts)
    while todo:
        node = todo.pop()
        if node not in visited:
            visited.add(node)
            todo += neighbours(node)
    return visited
