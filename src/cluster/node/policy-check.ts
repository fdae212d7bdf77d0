// Keeps a cluster with network policies from falling back to kube-proxy's userspace mode, where no
// file records them: after 0.3.0 or earlier, a restore or a join.
import type { ApiTransport } from "../../client/transport.ts";
import type { DataDir } from "../model/data-dir.ts";
import { refusalToFallBack } from "../model/policy-record.ts";

/** Throws a UsageError if the start has chosen that mode by itself, and the API has policies. */
export async function checkNoPolicies(dir: DataDir, connect: () => ApiTransport): Promise<void> {
  if (!dir.read()?.mustCheckPolicies) return;
  const { listPolicies } = await import("../../calico/felix/unenforced.ts");
  const [first] = await listPolicies(connect());
  if (first)
    throw refusalToFallBack(
      `has network policies, such as ${first}, and this machine's kernel cannot enforce them`,
    );
  dir.set({ mustCheckPolicies: undefined });
}
