"""Ids of the palette `sample_street`: the Cityscapes classes that occur in the street, in the order of Cityscapes, then
parts of them.
"""

ROAD, SIDEWALK, BUILDING, WALL, FENCE, POLE, TRAFFIC_LIGHT, TRAFFIC_SIGN, VEGETATION, TERRAIN, SKY, PERSON, CAR = range(
    13
)
ROAD_MARKING, WINDOW, DOOR, SHOP_SIGN, ROOF, CAR_GLASS, WHEEL, CAR_LIGHT = range(13, 21)
