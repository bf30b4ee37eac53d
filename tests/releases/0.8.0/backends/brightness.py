def build():
    return lambda rgb: "A bright street." if rgb.mean() > 100 else "A dark street."
