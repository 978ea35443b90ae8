"""Tests the client across fork(), signals and process exit."""

import os
import signal

from support import Case, until


class Processes(Case):
    def test_fork_leaves_the_parent_its_lock(self):
        self.finish(self.start("""
            import gc, os, sys, unittest, loquet
            client = loquet.Client()
            with client.lock("parent") as lock:
                if os.fork() == 0:
                    assert not lock.held and lock.lost.is_set()
                    for call in (lock.check, lock.renew, lock.release):
                        unittest.TestCase().assertRaisesRegex(loquet.Lost, "forked", call)
                    with client, client.lock("child"):
                        gc.collect()
                        assert f"/{os.getpid()} " in client.who("child").name
                    sys.exit()
                assert os.wait()[1] == 0
                lock.renew()
        """))

    def test_fork_while_threads_are_busy(self):
        self.finish(self.start("""
            import concurrent.futures, os, sys, loquet
            client, going = loquet.Client(), True
            def churn():
                while going:
                    client.lock("busy", wait=30).release()
            with concurrent.futures.ThreadPoolExecutor() as pool:
                client.who("busy")
                threads = [pool.submit(churn) for _ in range(4)]
                for _ in range(10):
                    if os.fork() == 0:
                        client.lock("busy", wait=30).release()
                        sys.exit()
                statuses, going = {os.wait()[1] for _ in range(10)}, False
            assert statuses == {0} and not any(each.exception() for each in threads)
        """))

    def test_fork_by_multiprocessing_inside_a_loop(self):
        self.finish(self.start("""
            import asyncio, multiprocessing, loquet
            client = loquet.AsyncClient()
            async def job():
                async with client.lock("k", wait=30) as lock:
                    return lock.token
            def work(_):
                return asyncio.run(job())
            async def main():
                async with client, client.lock("parent") as lock:
                    with multiprocessing.get_context("fork").Pool(3) as pool:
                        assert len(set(pool.map(work, range(12)))) == 12
                    await lock.renew()
            asyncio.run(main())
        """))

    def test_a_forked_child_keeps_no_dead_parent_in_the_queue(self):
        self.other.lock("k")
        program = self.start("""
            import os, sys, threading, loquet
            threading.Thread(target=lambda: loquet.Client().lock("k", wait=200), daemon=True).start()
            input()
            if os.fork():
                os._exit(0)
            sys.stdin.read()
        """)
        self.await_waiters("k", 1)
        program.stdin.write(b"\n")
        self.await_waiters("k", 0)
        self.finish(program)

    def interrupt_a_wait(self, before):
        program = self.start("""
            import signal, sys, loquet
            signal.signal(signal.SIGINT, signal.default_int_handler)
            client = loquet.Client()
            try:
                client.lock("k", wait=200, lease=200)
            except KeyboardInterrupt:
                print("interrupted")
                sys.stdin.read()
        """)
        self.await_waiters("k", 1)
        before(program)
        program.send_signal(signal.SIGINT)
        program.send_signal(signal.SIGCONT)
        self.assertEqual(self.line(program), "interrupted")
        return program

    def test_ctrl_c_leaves_the_queue(self):
        self.other.lock("k")
        program = self.interrupt_a_wait(lambda program: None)
        self.await_waiters("k", 0)
        self.finish(program)

    def test_ctrl_c_races_with_the_grant(self):
        lock = self.other.lock("k")
        self.finish(self.interrupt_a_wait(lambda program: (program.send_signal(signal.SIGSTOP), os.waitpid(program.pid, os.WUNTRACED),
                                                           lock.release())))
        until(lambda: self.other.who("k") is None)

    def test_exit_with_calls_under_way_is_quiet(self):
        program = self.start("""
            import sys, threading, loquet
            client = loquet.Client()
            client.lock("k")
            print("held")
            threading.Thread(target=lambda: client.lock("k", wait=200), daemon=True).start()
            sys.stdin.read()
        """)
        self.assertEqual(self.line(program), "held")
        self.await_waiters("k", 1)
        self.finish(program)

    def test_exit_while_the_background_thread_asks_for_the_gil(self):
        self.finish(self.start("""
            import atexit, ctypes, functools, logging, sys, loquet
            class Preempted:  # Keeps the GIL, and runs no bytecode.
                __del__ = staticmethod(functools.partial(ctypes.PyDLL(None).usleep, 400_000))
                flush = staticmethod(functools.partial(ctypes.PyDLL(None).usleep, 50_000))
            logging.disable()
            lock = loquet.Client().lock("k", max_hold=0.3)  # The thread wakes for this timer at the latest.
            atexit.register(id, Preempted())  # dropped just before the interpreter starts to finalize
            sys.stdout = Preempted  # flushed just after that
        """))

    def test_the_application_keeps_its_switch_interval(self):
        for ending in ("", "atexit._run_exitfuncs(); check()"):
            self.finish(self.start(f"""
                import atexit, sys
                @atexit.register
                def check(before=sys.getswitchinterval()):
                    assert sys.getswitchinterval() == before
                import loquet
                {ending}
            """))

    def test_no_thread_of_the_client_takes_a_blocked_signal(self):
        self.finish(self.start(f"""
            import os, signal, threading, loquet
            running = threading.Semaphore(0)
            def linger(*_):
                running.release()
                threading.Event().wait()
            client = loquet.Client({self.endpoint.replace("127.0.0.1", "localhost")!r})
            lock = client.lock("k", max_hold=0.2, on_lost=linger)
            assert not signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
            running.acquire()
            os.kill(os.getpid(), signal.SIGTERM)
            client.who("k")
            assert signal.sigwait([signal.SIGTERM]) == signal.SIGTERM
        """))

    def test_a_process_that_on_lost_starts_can_get_signals(self):
        self.finish(self.start("""
            import queue, signal, loquet
            masks = queue.SimpleQueue()
            lock = loquet.Client().lock("k", max_hold=0.01, on_lost=lambda _: masks.put(signal.pthread_sigmask(signal.SIG_BLOCK, [])))
            assert masks.get() == set()
        """))

    def test_a_fork_waits_for_other_threads_to_leave_openssl(self):
        self.finish(self.start("""
            import os, ssl, threading, time, loquet
            entered, inside = threading.Semaphore(0), []
            def slow(original):
                def method(*arguments):
                    inside.append(original)
                    entered.release()
                    time.sleep(0.2)
                    inside.pop()
                    return original(*arguments)
                return method
            ssl.SSLContext.load_default_certs = slow(ssl.SSLContext.load_default_certs)
            ssl.SSLObject.do_handshake = slow(ssl.SSLObject.do_handshake)
            def connect():
                try:
                    loquet.Client(tls=True).who("k")
                except loquet.LoquetError:
                    pass
            threading.Thread(target=connect, daemon=True).start()
            for _ in range(3):  # Loading the files, and starting and continuing the handshake.
                entered.acquire()
                if os.fork() == 0:
                    os._exit(len(inside))
                assert os.wait()[1] == 0
            os._exit(0)
        """))
