# ApolloScape's scene parsing classes. The published ids go up to 168, and the one-hot input of the networks would have as many
# channels. So we number the classes from 0 to 26: pipeline/preprocessing/clips/sources/apolloscape.py converts the ids. A group of objects has
# the class of its objects. `learned: false` marks the classes that ApolloScape's evaluation ignores.
classes:
  - {id: 0, name: others, colour: [0, 0, 0], learned: false}
  - {id: 1, name: rover, colour: [0, 0, 0], learned: false}
  - {id: 2, name: sky, colour: [70, 130, 180]}
  - {id: 3, name: car, colour: [0, 0, 142], thing: true, foreground: true}
  - {id: 4, name: motorbicycle, colour: [0, 0, 230], thing: true}
  - {id: 5, name: bicycle, colour: [119, 11, 32], thing: true}
  - {id: 6, name: person, colour: [0, 128, 192], thing: true}
  - {id: 7, name: rider, colour: [128, 64, 128], thing: true}
  - {id: 8, name: truck, colour: [128, 0, 192], thing: true}
  - {id: 9, name: bus, colour: [192, 0, 64], thing: true}
  - {id: 10, name: tricycle, colour: [128, 128, 192], thing: true}
  - {id: 11, name: road, colour: [192, 128, 192]}
  - {id: 12, name: sidewalk, colour: [192, 128, 64]}
  - {id: 13, name: traffic cone, colour: [0, 0, 64]}
  - {id: 14, name: road pile, colour: [0, 0, 192]}
  - {id: 15, name: fence, colour: [64, 64, 128]}
  - {id: 16, name: traffic light, colour: [192, 64, 128]}
  - {id: 17, name: pole, colour: [192, 128, 128]}
  - {id: 18, name: traffic sign, colour: [0, 64, 64]}
  - {id: 19, name: wall, colour: [192, 192, 128]}
  - {id: 20, name: dustbin, colour: [64, 0, 192]}
  - {id: 21, name: billboard, colour: [192, 0, 192]}
  - {id: 22, name: building, colour: [192, 0, 128]}
  - {id: 23, name: bridge, colour: [128, 128, 0], learned: false}
  - {id: 24, name: tunnel, colour: [128, 0, 0], learned: false}
  - {id: 25, name: overpass, colour: [64, 128, 64], learned: false}
  - {id: 26, name: vegetation, colour: [128, 128, 64]}
void: [255]
