# The semantic tags of the CARLA simulator up to version 0.9.13, with the names of Cityscapes. All vehicles are `car`.
classes:
  - {id: 0, name: unlabeled, colour: [0, 0, 0], learned: false}
  - {id: 1, name: building, colour: [70, 70, 70]}
  - {id: 2, name: fence, colour: [100, 40, 40]}
  - {id: 3, name: other, colour: [55, 90, 80]}
  - {id: 4, name: person, colour: [220, 20, 60], thing: true}
  - {id: 5, name: pole, colour: [153, 153, 153]}
  - {id: 6, name: road line, colour: [157, 234, 50]}
  - {id: 7, name: road, colour: [128, 64, 128]}
  - {id: 8, name: sidewalk, colour: [244, 35, 232]}
  - {id: 9, name: vegetation, colour: [107, 142, 35]}
  - {id: 10, name: car, colour: [0, 0, 142], thing: true, foreground: true}
  - {id: 11, name: wall, colour: [102, 102, 156]}
  - {id: 12, name: traffic sign, colour: [220, 220, 0]}
  - {id: 13, name: sky, colour: [70, 130, 180]}
  - {id: 14, name: ground, colour: [81, 0, 81]}
  - {id: 15, name: bridge, colour: [150, 100, 100]}
  - {id: 16, name: rail track, colour: [230, 150, 140]}
  - {id: 17, name: guard rail, colour: [180, 165, 180]}
  - {id: 18, name: traffic light, colour: [250, 170, 30]}
  - {id: 19, name: static, colour: [110, 190, 160]}
  - {id: 20, name: dynamic, colour: [170, 120, 50]}
  - {id: 21, name: water, colour: [45, 60, 150]}
  - {id: 22, name: terrain, colour: [145, 170, 100]}
void: [255]
