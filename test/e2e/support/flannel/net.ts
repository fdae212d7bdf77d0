// Hosts of a lab whose flannels have their leases in a store.

import type { Need } from "../../../../src/testing/needs.ts";
import type { Daemon } from "./daemon.ts";
import { Lab, type LabHost } from "./hosts.ts";
import { LabStore, type StoreKind } from "./store.ts";

/** A flannel: ours, or upstream's flanneld. */
export interface Program {
  name: string;
  command: readonly string[];
  needs?: readonly Need[];
}

/**
 * The program with what upstream's DaemonSet lets its container do: two capabilities, and no
 * changes of kernel settings.
 */
export function confined({ command, ...program }: Program): Program {
  const settings = "mount --bind /proc/sys /proc/sys && mount -o remount,bind,ro /proc/sys";
  const capabilities = "setpriv --bounding-set=-all,+net_admin,+net_raw --inh-caps=-all";
  return {
    ...program,
    command: [
      "unshare",
      "--mount",
      "sh",
      "-c",
      `${settings} && exec ${capabilities} "$@"`,
      "sh",
      ...command,
    ],
  };
}

/** All pods', unless a configuration says otherwise. */
export const NETWORK = "10.5.0.0/16";

export interface Joined {
  host: LabHost;
  program: Program;
  flannel: Daemon;
  /** Starts it again with the same flags, or another program with them. */
  start(program?: Program): Promise<void>;
}

export class Net implements AsyncDisposable {
  readonly lab: Lab;
  readonly store: LabStore;

  private constructor(lab: Lab, kind: StoreKind) {
    this.lab = lab;
    this.store = new LabStore(lab, kind);
  }

  static async open(kind: StoreKind, config: Record<string, unknown>): Promise<Net> {
    const net = new Net(await Lab.open(), kind);
    try {
      await net.store.start();
      await net.store.configure({ Network: NETWORK, ...config });
    } catch (error) {
      await net[Symbol.asyncDispose]();
      throw error;
    }
    return net;
  }

  async join(name: string, program: Program, ...flags: string[]): Promise<Joined> {
    const host = await this.lab.host(name);
    const start = ({ command }: Program) =>
      host.flannel(command, [`--etcd-endpoints=${this.store.endpoint}`, ...flags]);
    const joined: Joined = {
      host,
      program,
      flannel: await start(program),
      async start(next = program) {
        joined.flannel = await start(next);
      },
    };
    return joined;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.lab[Symbol.asyncDispose]();
  }
}
