import { expect, test } from "bun:test";
import { etcdTlsOf } from "./etcd-tls.ts";

const tlsOf = (flags: Record<string, string>) => {
  const extraArgs = Object.entries(flags).map(([name, value]) => ({ name, value }));
  return etcdTlsOf({ etcd: { local: { extraArgs } } });
};

test("kubeadm's configuration limits etcd's TLS versions", () => {
  expect(tlsOf({ "tls-min-version": "TLS1.2", "tls-max-version": "TLS1.3" }).limits).toMatchObject({
    minVersion: 0x0303,
    maxVersion: 0x0304,
  });
  for (const flag of ["tls-min-version", "tls-max-version"])
    expect(() => tlsOf({ [flag]: "TLS1.1" })).toThrow(`invalid value "TLS1.1" for flag --${flag}`);
});

test("the cipher suites decide about etcd's kind of key, if there are any", () => {
  const suite = (key: string): string => `TLS_ECDHE_${key}_WITH_AES_128_GCM_SHA256`;
  expect(etcdTlsOf(undefined).rsa).toBeUndefined();
  expect(tlsOf({ "cipher-suites": suite("ECDSA") }).rsa).toBe(false);
  expect(tlsOf({ "cipher-suites": `${suite("ECDSA")},${suite("RSA")}` }).rsa).toBe(true);
});
