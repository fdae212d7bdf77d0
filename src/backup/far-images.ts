// Tells from a Node's status which images would be lost with a machine that cannot be asked.
import type * as core from "../api/gen/core/v1.ts";
import { isImageId, refersTo } from "../cluster/images/needed.ts";
import { isBuiltIn } from "../runtime/targets/runtime.ts";

/** The kubelet's default for nodeStatusMaxImages. */
const MAX_LISTED = 50;

const lists = ({ status }: core.Node, name: string): boolean =>
  status?.images?.some(({ names }) => names?.some((each) => refersTo(name, each))) ?? false;

/**
 * Those of `lacked` that the node may have, and that no registry is known to have. A status does not
 * say where an image is from.
 *
 * @param lacked the images that workloads name, and that no node has sent
 * @param answered the nodes that have sent all their local images, and so have pulled their others
 */
export function imagesOnlyOn(
  node: core.Node,
  lacked: readonly string[],
  answered: readonly core.Node[],
): string[] {
  const isCut = (node.status?.images?.length ?? 0) >= MAX_LISTED;
  return lacked.filter(
    (name) =>
      // The list has no IDs.
      (isCut || isImageId(name) || lists(node, name)) &&
      !isBuiltIn(name) &&
      !answered.some((each) => lists(each, name)),
  );
}
