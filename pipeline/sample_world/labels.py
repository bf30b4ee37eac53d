"""The label ids of the palette `sample_street`.

First come the Cityscapes classes that occur in the street, in the order of Cityscapes, then details of them.
"""

ROAD, SIDEWALK, BUILDING, WALL, FENCE, POLE, TRAFFIC_LIGHT, TRAFFIC_SIGN = range(8)
VEGETATION, TERRAIN, SKY, PERSON, CAR = range(8, 13)
ROAD_MARKING, WINDOW, DOOR, SHOP_SIGN, ROOF, CAR_GLASS, WHEEL, CAR_LIGHT = range(13, 21)
