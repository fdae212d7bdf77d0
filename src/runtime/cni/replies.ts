// What a CNI plugin prints (containernetworking/cni SPEC 1.1.0, "Result Types").
import { struct } from "../../api/codec/go-types.ts";
import { decodeReply } from "../../api/codec/reply.ts";
import type { CniResult } from "../../network/cni.ts";

/** Before version 0.3.0. */
const legacyIpConfig = struct("types020.IPConfig", { ip: "string" });

const result = struct("types100.Result", {
  cniVersion: "string",
  interfaces: [struct("types100.Interface", { name: "string", mac: "string", sandbox: "string" })],
  ips: [struct("types100.IPConfig", { address: "string", gateway: "string", interface: "int" })],
  ip4: legacyIpConfig,
  ip6: legacyIpConfig,
  routes: [struct("types.Route", { dst: "string", gw: "string" })],
  dns: struct("types.DNS", { nameservers: ["string"], search: ["string"] }),
});

const pluginError = struct("types.Error", { code: "int", msg: "string", details: "string" });
const pluginInfo = struct("version.pluginInfo", { supportedVersions: ["string"] });

/** Keeps the fields that kubun does not read, because the next plugin gets the result. */
export const decodeResult = (stdout: string): CniResult =>
  decodeReply(stdout, result, { unknownFields: "keep" });

export const decodeError = (stdout: string): { code?: number; msg?: string; details?: string } =>
  decodeReply(stdout, pluginError);

export const decodeVersions = (stdout: string): readonly string[] =>
  decodeReply<{ supportedVersions?: string[] }>(stdout, pluginInfo).supportedVersions ?? [];
