# The semantic tags of CARLA for Unreal Engine 5.
extends: carla
classes:
  - {id: 29, name: rock, colour: [180, 130, 70]}
