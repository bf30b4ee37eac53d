#!/bin/bash
# Makes a dataset on several machines, with a Dask worker for each GPU. Needs `machine.task_runner: dask`.
# In the project: sbatch dask.sbatch NAME [LAST STAGE]
#SBATCH --nodes=2 --ntasks-per-node=8 --cpus-per-task=4 --mem=128G --gpus-per-task=1 --time=24:00:00
# Two minutes before the time limit, the run stops, and the job is requeued.
#SBATCH --signal=B:USR1@120
#SBATCH --requeue --open-mode=append

# Only processes that can read this file can connect.
DASK_CONFIG=$(vid2vid dask-config) || exit
trap 'rm -f "$DASK_CONFIG"' EXIT
host=$(hostname)
export DASK_CONFIG DASK_SCHEDULER_ADDRESS=tls://$host:8786
export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK  # srun does not inherit --cpus-per-task

dask_log=runs/dask-$SLURM_JOB_ID.txt
dask scheduler --host "$host" --no-dashboard --dashboard-address 127.0.0.1:0 >>"$dask_log" 2>&1 &
srun dask worker "$DASK_SCHEDULER_ADDRESS" --nthreads 2 --no-dashboard --dashboard-address 127.0.0.1:0 >>"$dask_log" 2>&1 &

vid2vid run "$1" --stage "${2:-dataset}" &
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
