// Calico before 3.32 stored the policy "web" of the default tier as "default.web". Felix enforces it
// under either name. For calicoctl it is "web", and an update moves it there.
import type { KubeObject } from "../../../api/object.ts";
import {
  alreadyExists,
  conflict,
  ignoreNotFound,
  isForbidden,
  isNotFound,
} from "../../../api/status.ts";
import { keyOf } from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import type { CalicoPolicy } from "../../felix/convert/calico.ts";
import { MODIFIED, type NamedTarget, routedTransport, type Verbs } from "../model/requests.ts";

/** Upstream's clients record a policy's name in this annotation, as JSON. */
export const NAME_ANNOTATION = "projectcalico.org/metadata";
const PREFIX = "default.";

/** The name that the user gave a stored policy, by upstream's determinePolicyName. */
export function policyNameOf(policy: KubeObject): string {
  const { name = "", annotations } = policy.metadata;
  const annotation = annotations?.[NAME_ANNOTATION];
  const tier = (policy as CalicoPolicy).spec?.tier || "default";
  if (annotation === undefined || tier !== "default" || !name.startsWith(PREFIX)) return name;
  try {
    return JSON.parse(annotation).name === name ? name : name.slice(PREFIX.length);
  } catch {
    // No client of Calico has written this annotation.
    return name;
  }
}

function renamed(policy: KubeObject): KubeObject {
  const name = policyNameOf(policy);
  if (name === policy.metadata.name) return policy;
  const { [NAME_ANNOTATION]: _, ...annotations } = policy.metadata.annotations ?? {};
  return { ...policy, metadata: { ...policy.metadata, name, annotations } };
}

const oldTarget = (target: NamedTarget): NamedTarget => ({ ...target, name: PREFIX + target.name });

function policyVerbs(api: ApiTransport): Verbs {
  async function findOld(target: NamedTarget): Promise<KubeObject | undefined> {
    try {
      const found = await api.get<KubeObject>(oldTarget(target));
      return policyNameOf(found) === target.name ? found : undefined;
    } catch (error) {
      if (isNotFound(error) || isForbidden(error)) return undefined;
      throw error;
    }
  }
  return {
    get: (target) =>
      api.get<KubeObject>(target).catch(async (error: unknown) => {
        const old = isNotFound(error) && (await findOld(target));
        if (!old) throw error;
        return renamed(old);
      }),
    async list(target, options) {
      const list = await api.list<KubeObject>(target, options);
      const stored = new Set(list.items.map(keyOf));
      // If both names are in use, both policies are in force, and the list has to show that.
      const items = list.items.map((item) =>
        stored.has(keyOf(renamed(item))) ? item : renamed(item),
      );
      return { ...list, items };
    },
    async create(target, policy, options) {
      const { name = "" } = policy.metadata;
      if (await findOld({ ...target, name })) throw alreadyExists(target, name);
      return api.create(target, policy, options);
    },
    // The old policy goes last, so that one of the two is always in force.
    async update(target, policy, options) {
      const old = await findOld(target);
      if (!old) return api.update(target, policy, options);
      const { name, ...collection } = target;
      const { resourceVersion, uid: _, ...metadata } = policy.metadata;
      const current = await api.get(target).catch(ignoreNotFound);
      if (!current && resourceVersion !== old.metadata.resourceVersion)
        throw conflict(target, name, MODIFIED);
      const written = await (current
        ? api.update<KubeObject>(target, policy, options)
        : api.create<KubeObject>(collection, { ...policy, metadata }, options));
      await api.delete(oldTarget(target));
      return written;
    },
    async delete(target, options) {
      if (!(await findOld(target))) return api.delete(target, options);
      await api.delete(target, options).catch(ignoreNotFound);
      return api.delete(oldTarget(target), options);
    },
  };
}

/** The result cannot watch policies. */
export function withPolicyNames(api: ApiTransport): ApiTransport {
  const verbs = policyVerbs(api);
  return routedTransport("Calico", ({ resource }) =>
    /^(staged)?(global)?networkpolicies$/.test(resource) ? verbs : api,
  );
}
