import type { Proxy as KubeProxy, ProxyOptions } from "../../proxy/mod.ts";
import type { ProxyOverrides } from "./flags.ts";

/** Returns a kube-proxy that has not started. */
export async function openProxy(base: ProxyOptions, flags?: ProxyOverrides): Promise<KubeProxy> {
  const { Proxy: KubeProxy } = await import("../../proxy/mod.ts");
  return new KubeProxy(flags?.(base) ?? base);
}
