#!/bin/bash
# Makes a data set on several machines, with a Dask worker for each GPU. Needs `machine.task_runner: dask`.
# In the project: sbatch dask.sbatch NAME [LAST STAGE]
#SBATCH --nodes=2 --ntasks-per-node=8 --cpus-per-task=4 --gpus-per-task=1 --time=24:00:00
#SBATCH --signal=B:TERM@120
#SBATCH --requeue --open-mode=append

# Dask runs the code of anyone who connects. On a single machine, only that machine can.
host=$(hostname)
if [ "$SLURM_JOB_NUM_NODES" = 1 ]; then
    host=127.0.0.1
    only_local=(--host "$host")
fi
export DASK_SCHEDULER_ADDRESS=tcp://$host:8786

mkdir -p runs
dask_log=runs/dask-$SLURM_JOB_ID.txt
dask scheduler --host "$host" --dashboard-address 127.0.0.1:0 >>"$dask_log" 2>&1 &
srun dask worker "$DASK_SCHEDULER_ADDRESS" --nthreads 2 "${only_local[@]}" --dashboard-address 127.0.0.1:0 >>"$dask_log" 2>&1 &
exec vid2vid run "$1" --stage "${2:-dataset}"
