#!/bin/bash
# Runs a data set on one machine. In the project: sbatch one-machine.sbatch NAME [OPTIONS OF vid2vid run]
#SBATCH --nodes=1 --ntasks=1 --cpus-per-task=16 --gpus-per-node=1 --time=24:00:00
# Two minutes before the time limit, the training saves its state and ends.
#SBATCH --signal=B:TERM@120
# A requeued job adds to its output, and does not replace it.
#SBATCH --requeue --open-mode=append

# Without exec, only the shell would get the signal, and Slurm would kill the training before it has saved.
exec vid2vid run "$@"
