import { SCOPE } from "../scenario.ts";
import { HOLD, nodeOf, podSpec, release } from "./objects.ts";
import type { Script } from "./script.ts";
import type { Suite } from "./suite.ts";
import type { View } from "./view.ts";

const NAMESPACES = "namespace-controller";
const NAMESPACE = "v1/Namespace";
const MAP = "v1/ConfigMap";
/** Milliseconds until upstream looks again at a namespace with finalizers, and a grace period. */
const RECHECK_DELAY = 15_000;

const isGone = (view: View): boolean => !view.get(NAMESPACE, SCOPE);
const reports = (reason: string) => (view: View) =>
  view.get(NAMESPACE, SCOPE)?.status?.conditions?.some((each) => each.reason === reason);

async function setFinalizers(t: Script, finalizers: readonly string[]): Promise<void> {
  for (const { api } of t.sides) {
    const target = { group: "", version: "v1", resource: "namespaces", name: t.scope };
    const namespace = await api.get(target);
    await api.update(
      { ...target, subresource: "finalize" },
      { ...namespace, spec: { finalizers } },
    );
  }
}

export const namespaces: Suite = {
  name: "namespaces",
  controllers: [NAMESPACES],
  kinds: [NAMESPACE, MAP, "v1/Secret", "v1/Pod", "v1/Service"],
  isSequential: true,
  scripts: {
    async "pods go first, and another finalizer keeps the namespace"(t) {
      await setFinalizers(t, ["kubernetes", HOLD]);
      await t.create("v1/Pod", "web", {
        spec: podSpec({ nodeName: nodeOf("a"), terminationGracePeriodSeconds: 600 }),
      });
      await t.create(MAP, "held", { metadata: { finalizers: [HOLD] } });
      await t.create("v1/Service", "web", { spec: { clusterIP: "None" } });
      await t.delete(NAMESPACE, SCOPE, {});
      const keepsOthers = (view: View): unknown =>
        reports("ResourcesDiscovered")(view) && view.get("v1/Service", "web");
      await t.until("only the pod is deleted", keepsOthers, RECHECK_DELAY);
      await t.delete("v1/Pod", "web");
      // Upstream would wait for half of the grace period.
      await t.patch(NAMESPACE, SCOPE, { metadata: { labels: { look: "again" } } });
      await t.compare("the finalizer remains", reports("SomeFinalizersRemain"), RECHECK_DELAY);
      await t.patch(MAP, "held", release);
      await t.compare("nothing remains", reports("ContentRemoved"), RECHECK_DELAY);
    },
    async "one resource cannot be deleted"(t) {
      await t.create(MAP, "a", {});
      await t.create("v1/Secret", "a", {});
      const failure = t.fail(NAMESPACES, { resources: ["configmaps"] });
      await t.delete(NAMESPACE, SCOPE, {});
      await t.compare("it is reported", reports("ContentDeletionFailed"), RECHECK_DELAY);
      await failure.end();
      await t.compare("it is retried", isGone, RECHECK_DELAY);
    },
    async "a resource refuses the verbs that it lists, and the status cannot be written"(t) {
      await t.create(MAP, "a", {});
      t.fail(NAMESPACES, { resources: ["configmaps"], verbs: ["deletecollection"], code: 405 });
      t.fail(NAMESPACES, { resources: ["secrets"], verbs: ["list"], code: 405 });
      t.fail(NAMESPACES, { resources: ["namespaces/status"], names: [SCOPE] });
      await t.delete(NAMESPACE, SCOPE, {});
      await t.compare("it is deleted", isGone, RECHECK_DELAY);
    },
    async "only another finalizer is left"(t) {
      await setFinalizers(t, [HOLD]);
      await t.create(MAP, "a", {});
      await t.delete(NAMESPACE, SCOPE, {});
      await t.compare("it is emptied", (view) => !view.get(MAP, "a"), RECHECK_DELAY);
    },
    async "an aggregated API is down"(t) {
      await t.create("apiregistration.k8s.io/v1/APIService", "v1.down.example.com", {
        spec: {
          group: "down.example.com",
          version: "v1",
          groupPriorityMinimum: 1,
          versionPriority: 1,
          service: { namespace: SCOPE, name: "missing" },
        },
      });
      await t.create(MAP, "a", {});
      await t.delete(NAMESPACE, SCOPE, {});
      await t.compare("it is reported", reports("DiscoveryFailed"), RECHECK_DELAY);
      await t.delete("apiregistration.k8s.io/v1/APIService", "v1.down.example.com");
      await t.compare("it is deleted", isGone, 2 * RECHECK_DELAY);
    },
  },
};
