# For masks that mark objects without naming them, as those of DAVIS do.
classes:
  - {id: 0, name: background, colour: [0, 0, 0]}
  - {id: 1, name: object, colour: [255, 255, 255], thing: true, foreground: true}
void: [255]
