// What `status` reports about the control plane machines and their quorum.

import { minorOf } from "../../../api/version.ts";
import { type Problem, problem } from "../../model/problems.ts";
import type { MemberStatus } from "../../processes/status-socket.ts";
import type { MachineRecords } from "./records.ts";

const names = (members: readonly { name: string }[]): string =>
  members.map(({ name }) => name).join(", ");

/** @param hasQuorum whether a linearizable read has just succeeded on this machine */
export function memberProblems(members: readonly MemberStatus[], hasQuorum: boolean): Problem[] {
  const learners = members.filter(({ etcd }) => etcd === "learner");
  const voters = members.filter(({ etcd }) => etcd !== "learner");
  const down = voters.filter(({ healthy }) => !healthy);
  const problems = learners.map(({ name }) => problem("JoinIncomplete", name));
  if (members.some(({ etcd }) => etcd === "external")) {
    return down.map(({ name, message }) => problem("ControlPlaneDown", name, message));
  }
  const quorum = Math.floor(voters.length / 2) + 1;
  const reachable = voters.length - down.length;
  if (!hasQuorum) {
    const missing = down.length > 0 ? `; no response from ${names(down)}` : "";
    return [
      problem("QuorumLost", `${reachable} of ${voters.length}`, `${quorum} are needed${missing}`),
      ...problems,
    ];
  }
  const margin = reachable <= quorum ? "; one more failure loses the quorum" : "";
  problems.push(
    ...down.map(({ name, message }) => problem("ControlPlaneDown", name, message + margin)),
  );
  if (voters.length === 2) problems.push(problem("TwoEtcdMembers", names(voters)));
  return problems;
}

export function versionProblems(records: MachineRecords): Problem[] {
  const minors = [...records].flatMap(([name, { version }]) =>
    version ? [{ name, minor: minorOf(version) }] : [],
  );
  const newest = Math.max(...minors.map(({ minor }) => minor));
  const behind = minors.filter(({ minor }) => minor < newest);
  return behind.length > 0 ? [problem("UpgradeIncomplete", names(behind), `1.${newest}`)] : [];
}
