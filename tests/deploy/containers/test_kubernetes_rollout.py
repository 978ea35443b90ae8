"""Tests rollouts with the real controllers. No pod runs; the test reports their readiness."""

import pathlib
import unittest

from tests.deploy.containers.control_plane import ControlPlane
from tests.deploy.containers.runtime import HAS_TOOLS
from tests.deploy.site.lqshell import Case, Shell, isolated, until
from tests.support import lqmanual
from tests.support.lqmanual import covers

PAGE = "docs/install/kubernetes.md"
PODS = "/api/v1/namespaces/locks/pods"
NODES = "/apis/apps/v1/namespaces/locks/statefulsets/loquet"
KUBECTL = "kubectl --warnings-as-errors -n locks"
OVERLAY = "namespace: locks\nresources: [../deploy/kubernetes/base]\n"


@unittest.skipUnless(HAS_TOOLS, "needs micromamba in PATH")
class Rollout(Case):
    def pods(self):
        found = self.api.get(f"{PODS}?labelSelector=app.kubernetes.io/name=loquet")["items"]
        return {int(pod["metadata"]["name"][-1]): pod["metadata"]["uid"] for pod in found}

    def report(self, number, is_ready):
        condition = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": "2020-01-01T00:00:00Z"}
        self.api.do("PATCH", f"{PODS}/loquet-{number}/status", {"status": {"phase": "Running", "conditions": [condition]}})

    def may_delete(self, number):
        """Returns whether the API server would let the controller delete a pod."""
        return self.api.ask("DELETE", f"{PODS}/loquet-{number}?dryRun=All")[0] == 200

    def nudge(self):
        """Makes the controller try again now, instead of after its backoff."""
        self.nudges += 1
        self.api.do("PATCH", NODES, {"metadata": {"annotations": {"n": str(self.nudges)}}})

    def await_controller(self):
        generation = self.api.get(NODES)["metadata"]["generation"]
        until("the controller has acted", lambda: self.api.get(NODES)["status"]["observedGeneration"] == generation)

    def follow_rollout(self, before, numbers):
        """Checks that the controller restarts these pods one by one."""
        for number in numbers:
            until(f"a new pod {number}", lambda: self.nudge() or self.pods().get(number, before[number]) != before[number])
            kept = [other for other in numbers if self.pods()[other] == before[other]]
            self.assertEqual(kept, [other for other in numbers if other < number])
            self.report(number, True)

    def check_a_terminating_pod(self, shell):
        """An evicted pod stays ready during its stop delay, for which a finalizer stands in."""
        until("the rollout has ended", lambda: self.may_delete(2))
        before = self.pods()
        self.api.do("PATCH", f"{PODS}/loquet-0", {"metadata": {"finalizers": ["example.org/stop-delay"]}})
        shell.type(f"{KUBECTL} delete --wait=false pod/loquet-0")
        until("the policy has seen the terminating pod", lambda: not self.may_delete(2))
        shell.type(f"{KUBECTL} rollout restart statefulset/loquet")
        self.await_controller()
        self.assertEqual(self.pods(), before)
        self.api.do("PATCH", f"{PODS}/loquet-0", {"metadata": {"finalizers": None}})
        self.follow_rollout(before, [0])
        self.follow_rollout(before, [2, 1])

    def check_a_superseded_rollout(self, shell):
        for change in ("invalid", "first"):  # The pod with the invalid value never becomes ready.
            before = self.pods()
            shell.type(f"{KUBECTL} set env statefulset/loquet CHANGE={change}")
            until("a new pod 2", lambda: self.nudge() or self.pods().get(2, before[2]) != before[2])
        before = self.pods()
        self.report(0, False)
        self.report(2, True)
        shell.type(f"{KUBECTL} set env statefulset/loquet CHANGE=second")
        self.await_controller()
        self.report(0, True)
        self.follow_rollout(before, [2, 1, 0])

    def check_the_guard(self, shell):
        """Checks the guard of a new StatefulSet, both as a user would and by its effect."""
        for number in until("three pods", lambda: len(pods := self.pods()) == 3 and pods):
            self.report(number, True)
        until("the policy allows a restart", lambda: self.may_delete(2))
        self.report(0, False)
        until("the policy is in force", lambda: not self.may_delete(2))
        shell.section("Check the rollout guard")

    def check_scaling_down(self, shell):
        """The surplus pod goes only once it is not ready, as after the removal of its member."""
        shell.type(f"{KUBECTL} scale statefulset/loquet --replicas=4")
        until("a fourth pod", lambda: 3 in self.pods())
        for number in range(4):
            self.report(number, True)
        until("all are ready", lambda: self.api.get(NODES)["status"].get("readyReplicas") == 4)
        self.assertIn("loquet member remove", shell.type(f"{KUBECTL} apply -k overlay", status=1))
        self.report(0, False)
        shell.until(f"{KUBECTL} apply -k overlay")
        shell.until(f"{KUBECTL} get events --field-selector reason=FailedDelete | grep 'is still a member'")
        self.assertIn(3, self.pods())
        self.report(3, False)
        until("it is gone", lambda: self.nudge() or 3 not in self.pods())
        self.report(0, True)

    def reinstall(self, shell, uninstall, install):
        """Stays uninstalled for longer than the second that the API server takes to drop unused policies."""
        shell.type(f"{uninstall} && {KUBECTL} delete pod --all && sleep 2 && {install}")
        self.check_the_guard(shell)

    def check_the_guard_of_the_chart(self, shell):
        """The chart's policies replace all others without a gap, and then outlive their release."""
        install = "helm -n locks install loquet deploy/helm/loquet --set image.repository=loquet,http.enabled=true,backup.enabled=true"
        shell.type(f"kubectl delete -k overlay && {KUBECTL} delete pod --all && {install}")
        shell.type("kubectl delete -k deploy/kubernetes/permanent-guard")
        self.reinstall(shell, "helm -n locks uninstall loquet", install)
        for guard, strategy in (("none", "OnDelete"), ("install", "RollingUpdate")):
            shell.type(f"{install.replace('install', 'upgrade')},rolloutGuard={guard}")
            self.assertEqual(self.api.get(NODES)["spec"]["updateStrategy"]["type"], strategy)

    def check_a_lost_guard(self, shell):
        """The documented check must fail once the API server has stopped watching StatefulSets."""
        shell.type("kubectl delete validatingadmissionpolicybindings --all && sleep 2")
        shell.type("kubectl apply -k deploy/kubernetes/permanent-guard && sleep 2")
        add, remove = lqmanual.commands_under(PAGE, "Check the rollout guard")
        shell.type(add)
        shell.type(remove, status=1)

    @covers(PAGE, "Check the rollout guard")
    @isolated
    def test_a_rollout_waits_while_a_pod_is_down(self):
        self.api, self.nudges, shell = ControlPlane(), 0, Shell(PAGE)
        overlay = pathlib.Path("overlay/kustomization.yaml")
        overlay.parent.mkdir()
        overlay.write_text(OVERLAY)
        shell.type(f"kubectl create namespace locks && {KUBECTL} apply -k overlay")
        before = until("three pods", lambda: len(pods := self.pods()) == 3 and pods)
        for number in before:
            self.report(number, number != 0)
        shell.until(f"{KUBECTL} get statefulset/loquet -o jsonpath={{.status.readyReplicas}} | grep -x 2")
        until("the policy is in force", lambda: not self.may_delete(2))
        self.assertTrue(self.may_delete(0))
        shell.type(f"{KUBECTL} delete --dry-run=server pod/loquet-2")

        shell.type(f"{KUBECTL} rollout restart statefulset/loquet")
        shell.until(f"{KUBECTL} get events --field-selector reason=FailedDelete | grep 'another Loquet pod is not ready'")
        self.assertEqual(self.pods(), before)

        self.report(0, True)
        self.follow_rollout(before, [2, 1, 0])
        self.check_a_terminating_pod(shell)
        self.check_a_superseded_rollout(shell)

        shell.type("kubectl apply -k deploy/kubernetes/permanent-guard")
        self.reinstall(shell, "kubectl delete -k overlay", f"{KUBECTL} apply -k overlay")
        # Deleting another cluster deletes the base's guard.
        shell.type("kubectl delete -k deploy/kubernetes/base/rollout-guard && sleep 2")
        self.check_the_guard(shell)

        self.check_scaling_down(shell)
        self.report(1, False)
        until("the policy is in force", lambda: not self.may_delete(2))
        shell.type(f"{KUBECTL} scale statefulset/loquet --replicas=0")
        until("no pod is left", lambda: self.nudge() or not self.pods())

        overlay.write_text(OVERLAY + "components: [../deploy/kubernetes/manual-rollout]\n")
        self.assertNotIn("Admission", shell.type("kubectl kustomize overlay"))
        shell.type(f"{KUBECTL} apply -k overlay")
        self.assertEqual(shell.type(f"{KUBECTL} get statefulset/loquet -o jsonpath={{.spec.updateStrategy.type}}"), "OnDelete")
        self.check_the_guard_of_the_chart(shell)
        self.check_a_lost_guard(shell)
