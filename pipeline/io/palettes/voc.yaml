# The classes of Pascal VOC. Id 255 marks outlines.
classes:
  - {id: 0, name: background, colour: [0, 0, 0]}
  - {id: 1, name: aeroplane, colour: [128, 0, 0], thing: true}
  - {id: 2, name: bicycle, colour: [0, 128, 0], thing: true}
  - {id: 3, name: bird, colour: [128, 128, 0], thing: true}
  - {id: 4, name: boat, colour: [0, 0, 128], thing: true}
  - {id: 5, name: bottle, colour: [128, 0, 128], thing: true}
  - {id: 6, name: bus, colour: [0, 128, 128], thing: true}
  - {id: 7, name: car, colour: [128, 128, 128], thing: true}
  - {id: 8, name: cat, colour: [64, 0, 0], thing: true}
  - {id: 9, name: chair, colour: [192, 0, 0], thing: true}
  - {id: 10, name: cow, colour: [64, 128, 0], thing: true}
  - {id: 11, name: diningtable, colour: [192, 128, 0], thing: true}
  - {id: 12, name: dog, colour: [64, 0, 128], thing: true}
  - {id: 13, name: horse, colour: [192, 0, 128], thing: true}
  - {id: 14, name: motorbike, colour: [64, 128, 128], thing: true}
  - {id: 15, name: person, colour: [192, 128, 128], thing: true}
  - {id: 16, name: pottedplant, colour: [0, 64, 0], thing: true}
  - {id: 17, name: sheep, colour: [128, 64, 0], thing: true}
  - {id: 18, name: sofa, colour: [0, 192, 0], thing: true}
  - {id: 19, name: train, colour: [128, 192, 0], thing: true}
  - {id: 20, name: tvmonitor, colour: [0, 64, 128], thing: true}
void: [255]
