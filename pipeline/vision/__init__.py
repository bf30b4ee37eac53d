"""Computer vision on arrays: boxes, masks, warping, tracking and drawing. It knows no stage or project."""
