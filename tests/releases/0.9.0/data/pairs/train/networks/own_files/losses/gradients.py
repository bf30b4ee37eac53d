def build(power: float = 1.0):
    def loss(fake, real, maps, flow):
        difference = fake - real
        return sum(difference.diff(dim=axis).abs().pow(power).mean() for axis in (-1, -2))

    return loss
