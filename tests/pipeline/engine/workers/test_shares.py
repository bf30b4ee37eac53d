from contextlib import ExitStack

from pipeline.engine.workers.shares import WorkerRequest, may_work, requesting


def test_a_second_stage_gets_a_worker_of_the_first_when_its_job_ends():
    long, short = [WorkerRequest(rank, 0) for rank in range(3)], WorkerRequest(0, 1)
    with ExitStack() as requests:
        for request in long:
            requests.enter_context(requesting(request))
        assert [may_work(request, 2) for request in long] == [True, True, False]
        with requesting(short):
            assert not may_work(short, 2), "both workers are still busy"
            assert [may_work(request, 2) for request in (*long, short)] == [True, False, False, True]
        assert may_work(long[1], 2)
