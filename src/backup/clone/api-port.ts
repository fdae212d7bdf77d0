// Finds the network policies that stop working because a clone's API server has another port. They
// are not rewritten: the same number can also mean the port of something else.

import type { NetworkPolicy } from "../../api/gen/networking/v1.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { apiServerPortOf } from "../../cluster/model/spec-values.ts";
import { relativeKeyOf } from "../../cluster/model/stored-object.ts";
import { jsonOf } from "../renumber.ts";
import { abbreviateList } from "../summary.ts";
import type { Snapshot } from "./rewind.ts";

const allowsEgressTo = ({ spec }: NetworkPolicy, port: number): boolean =>
  (spec?.egress ?? []).some(({ ports = [] }) => ports.some((each) => each.port === port));

export function notePoliciesWithApiPort(
  { objects, prefix }: Snapshot,
  source: ClusterFile,
  note: (line: string) => void,
): void {
  const port = apiServerPortOf(source);
  // On an isolated node, pods reach the API server at a fixed port.
  if (!port || source.firstNodeIp) return;
  const names = objects.flatMap((object) => {
    const name = /^networkpolicies\/(.+)$/.exec(relativeKeyOf(object, prefix))?.[1];
    if (!name) return [];
    return allowsEgressTo(JSON.parse(jsonOf(name, object.value)), port) ? name : [];
  });
  if (names.length > 0)
    note(
      `The clone's API server has another port than ${port}. If these network policies allow that port for the API, change it to the clone's: ${abbreviateList(names)}.`,
    );
}
