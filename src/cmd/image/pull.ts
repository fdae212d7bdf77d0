// `kubun image pull`
import { normalizeReference } from "../../api/rules/image-reference.ts";
import { dockerLogin } from "../../cluster/images/docker-login.ts";
import type { NodeImages } from "../../runtime/targets/target.ts";
import { command, UsageError } from "../model/flags.ts";
import { checkedName } from "./names.ts";
import { withTransferProgress } from "./progress.ts";
import { nodeFlags, openAllNodes } from "./targets.ts";

/** A login that cannot be read or has expired does not keep a public image from being pulled. */
async function pullWithLogin(nodes: NodeImages, name: string): Promise<void> {
  const login = await dockerLogin(name).catch(
    (error: Error) => void process.stderr.write(`kubun: warning: ${error.message}\n`),
  );
  if (login === undefined) return await nodes.pull(name);
  await nodes
    .pull(name, login)
    .catch((error: unknown) => nodes.pull(name).catch(() => Promise.reject(error)));
}

export default command({
  name: "image pull",
  description:
    "It uses your 'docker login', also from a credential helper. Every pod can then use the image.",
  usage: "NAME...",
  examples: [
    ["kubun image pull postgres:17", "Pull an image before a pod needs it, and show the progress"],
  ],
  maxArguments: Number.POSITIVE_INFINITY,
  flags: nodeFlags,
  async run(values, names) {
    if (names.length === 0) throw new UsageError("expected the names of the images to pull");
    for (const name of names) checkedName(name, "NAME");
    await using target = await openAllNodes(values);
    for (const name of names) {
      await withTransferProgress(`pulling ${name}`, target, pullWithLogin(target, name));
      process.stdout.write(`${normalizeReference(name)}\n`);
    }
  },
});
