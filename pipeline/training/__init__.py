"""Step 4: data set -> trained networks.

train.py     the stage, which builds, resumes, fits and saves: begin here
parts.py     what is trained: the generator, the refiner, or one after the other, each with its data
loop.py      the training loop
trainer.py   one step: generates frames, computes the gradients, and updates the networks
losses.py    the loss terms of a step, and how to add one
windows.py   reads the frames and maps of a step; batch.py converts them to floats on the device
setup.py     builds the networks and optimizers
"""
