// A WireGuard device of the kernel. It is configured over netlink, so wg(8) need not be installed.
import type { Network } from "../../api/rules/ip.ts";
import { SystemError } from "../../platform/ffi.ts";
import { attribute, NETLINK_GENERIC, Netlink } from "../../platform/linux/netlink.ts";
import { inNamespace } from "../../platform/linux/netns.ts";
import type { IpRoute } from "../iproute.ts";
import { addressChanges } from "../kernel/addresses.ts";
import type { ListedDevice } from "../kernel/vxlan.ts";
import {
  attributesOf,
  configChanges,
  decodeDevice,
  getDevice,
  type WireGuardConfig,
  type WireGuardPeer,
} from "./messages.ts";

const GENL_ID_CTRL = 0x10;
const CTRL_CMD_GETFAMILY = 3;
const CTRL_ATTR_FAMILY_ID = 1;
const CTRL_ATTR_FAMILY_NAME = 2;

function familyId(socket: Netlink): number {
  const body = Buffer.concat([
    Uint8Array.of(CTRL_CMD_GETFAMILY, 1, 0, 0),
    attribute(CTRL_ATTR_FAMILY_NAME, Buffer.from("wireguard\0")),
  ]);
  const answer = socket.get({ type: GENL_ID_CTRL, flags: 0, body });
  if (!answer) throw new Error("the kernel has no WireGuard netlink interface");
  return attributesOf(answer.body).get(CTRL_ATTR_FAMILY_ID)!.readUInt16LE();
}

export interface DesiredDevice extends Omit<WireGuardConfig, "peers"> {
  mtu: number;
  /** The device gets the first address of each of these subnets. */
  subnets: readonly Network[];
  /** Undefined keeps the kernel's current peers. */
  peers: readonly WireGuardPeer[] | undefined;
}

export class WireGuardDevice {
  readonly name: string;
  readonly #ip: IpRoute;
  readonly #netns: string | undefined;
  #previous: readonly WireGuardPeer[] = [];

  /** @param netns the network namespace that `ip` works in, if not this process's own */
  constructor(name: string, ip: IpRoute, netns?: string) {
    this.name = name;
    this.#ip = ip;
    this.#netns = netns;
  }

  /** Creates or updates the device without ending its sessions. Returns what it changed. */
  async sync(desired: DesiredDevice): Promise<string[]> {
    const { name } = this;
    const [listed] = await this.#ip.list<ListedDevice>("ip", [`address show dev ${name}`]);
    const [found] = listed!.rows;
    const existing = found?.linkinfo?.info_kind === "wireguard" ? found : undefined;
    const created = existing
      ? []
      : [
          ...(found ? [`link delete ${name}`] : []),
          `link add ${name} mtu ${desired.mtu} type wireguard`,
        ];
    const failed =
      created.length > 0 ? (await this.#ip.apply("ip", created)).at(-1)!.failed : undefined;
    if (failed !== undefined)
      throw new Error(
        `failed to create the WireGuard device ${name} (${failed}): try 'modprobe wireguard'`,
      );
    const configured = this.#configure(desired);
    const commands = [
      ...(existing && existing.mtu !== desired.mtu ? [`link set ${name} mtu ${desired.mtu}`] : []),
      ...desired.subnets.flatMap((subnet) => addressChanges(name, subnet, existing)),
      ...(existing?.flags.includes("UP") ? [] : [`link set ${name} up`]),
    ];
    if (commands.length > 0)
      await this.#ip.applyOrThrow("ip", commands).catch((cause: Error) => {
        throw new Error(
          `failed to start the WireGuard device ${name} on UDP port ${desired.port}: ${cause.message}`,
          { cause },
        );
      });
    return [...created, ...configured, ...commands];
  }

  #configure({ privateKey, port, peers }: DesiredDevice): string[] {
    const open = () => new Netlink(NETLINK_GENERIC);
    using socket = this.#netns === undefined ? open() : inNamespace("net", this.#netns, open);
    const type = familyId(socket);
    const answers: Buffer[] = [];
    socket.dump(
      { type, flags: 0, body: getDevice(this.name) },
      ({ body }) => void answers.push(Buffer.from(body)),
    );
    const found = decodeDevice(answers);
    const config = { privateKey, port, peers: peers ?? [...found.peers.values()] };
    const changes = configChanges(this.name, config, found, this.#previous, Date.now() / 1000);
    for (const [index, errno] of socket.applyBatch(
      changes.map(({ body }) => ({ type, flags: 0, body })),
    ))
      throw new SystemError(changes[index]!.description, errno);
    this.#previous = peers ?? this.#previous;
    return changes.map(({ description }) => description);
  }
}
