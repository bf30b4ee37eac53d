# The classes of SYNTHIA's video sequences. The ids 13 and 14 are reserved.
classes:
  - {id: 1, name: sky, colour: [128, 128, 128]}
  - {id: 2, name: building, colour: [128, 0, 0]}
  - {id: 3, name: road, colour: [128, 64, 128]}
  - {id: 4, name: sidewalk, colour: [0, 0, 192]}
  - {id: 5, name: fence, colour: [64, 64, 128]}
  - {id: 6, name: vegetation, colour: [128, 128, 0]}
  - {id: 7, name: pole, colour: [192, 192, 128]}
  - {id: 8, name: car, colour: [64, 0, 128], thing: true, foreground: true}
  - {id: 9, name: traffic sign, colour: [192, 128, 128]}
  - {id: 10, name: pedestrian, colour: [64, 64, 0], thing: true}
  - {id: 11, name: bicycle, colour: [0, 128, 192], thing: true}
  - {id: 12, name: lane marking, colour: [0, 172, 0]}
  - {id: 15, name: traffic light, colour: [0, 128, 128]}
void: [0, 13, 14]
