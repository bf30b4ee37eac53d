#!/bin/bash
# Runs a dataset on one machine. In the project: sbatch one-machine.sbatch NAME [OPTIONS OF vid2vid run]
#SBATCH --nodes=1 --ntasks=1 --cpus-per-task=16 --mem=64G --gpus-per-node=1 --time=24:00:00
# Two minutes before the time limit, the training saves its state, and the job is requeued.
#SBATCH --signal=B:USR1@120
# A requeued job adds to its output, and does not replace it.
#SBATCH --requeue --open-mode=append

# In the background, because the shell handles signals only while it waits.
vid2vid run "$@" &
run=$!
trap 'at_time_limit=1; kill $run' USR1
trap 'at_time_limit=; kill $run' TERM  # scancel
while kill -0 $run 2>/dev/null; do wait $run; done  # a signal interrupts wait
wait $run
status=$?
if [ "$at_time_limit" ] && [ $status = 143 ]; then  # 143: ended by SIGTERM
    scontrol requeue "$SLURM_JOB_ID"
fi
exit $status
