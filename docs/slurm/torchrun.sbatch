#!/bin/bash
# Trains on several machines. Each batch_size in `train` must be a multiple of the number of GPUs, here 16.
# In the project, after `vid2vid run NAME --stage dataset`: sbatch torchrun.sbatch NAME [STAGE]
# Afterwards, `vid2vid run NAME` records the model, and makes the report.
#SBATCH --nodes=2 --ntasks-per-node=1 --cpus-per-task=32 --mem=256G --gpus-per-node=8 --time=24:00:00
# Two minutes before the time limit, the training saves its state, and the job is requeued.
#SBATCH --signal=B:USR1@120
#SBATCH --requeue --open-mode=append

if [ "$SLURM_JOB_NUM_NODES" = 1 ]; then host=127.0.0.1; else host=$(hostname); fi
export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK OMP_NUM_THREADS=1  # a training sets machine.threads itself

srun --kill-on-bad-exit torchrun --nnodes "$SLURM_NTASKS" --nproc-per-node "${SLURM_GPUS_ON_NODE:-1}" \
    --rdzv-backend c10d --rdzv-endpoint "$host:29400" --rdzv-id "$SLURM_JOB_ID" --shutdown-timeout 100 \
    -m flows.stage "${2:-train}" --dataset "$1" &
run=$!
# This signal goes to each torchrun. srun itself must not get it, because it would kill them at once.
trap 'at_time_limit=1; scancel --signal=TERM "$SLURM_JOB_ID"' USR1
trap 'at_time_limit=' TERM  # scancel
while kill -0 $run 2>/dev/null; do wait $run; done  # a signal interrupts wait
wait $run
status=$?
if [ "$at_time_limit" ] && [ $status != 0 ]; then  # torchrun has no status of its own for SIGTERM
    scontrol requeue "$SLURM_JOB_ID"
fi
exit $status
