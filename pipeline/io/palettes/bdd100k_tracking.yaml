# The classes of BDD100K's segmentation tracking. It labels only objects, so road and sky are background.
classes:
  - {id: 0, name: background, colour: [0, 0, 0]}
  - {id: 1, name: pedestrian, colour: [220, 20, 60], thing: true}
  - {id: 2, name: rider, colour: [255, 0, 0], thing: true}
  - {id: 3, name: car, colour: [0, 0, 142], thing: true, foreground: true}
  - {id: 4, name: truck, colour: [0, 0, 70], thing: true}
  - {id: 5, name: bus, colour: [0, 60, 100], thing: true}
  - {id: 6, name: train, colour: [0, 80, 100], thing: true}
  - {id: 7, name: motorcycle, colour: [0, 0, 230], thing: true}
  - {id: 8, name: bicycle, colour: [119, 11, 32], thing: true}
void: [255]
