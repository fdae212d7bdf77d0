import { expect, test } from "bun:test";
import { parseResolvConf, reloadingResolvConf } from "./resolv-conf.ts";

test("only valid nameserver lines count, and only the option use-vc selects TCP", () => {
  const text =
    "sortlist 192.0.2.9\nnameserver\nnameserver x!\nnameserver 192.0.2.1\nsearch use-vc\n";
  expect(parseResolvConf(text)).toEqual([{ host: "192.0.2.1", port: 53 }]);
  expect(parseResolvConf(`${text}options use-vc\noptions ndots:1`)).toMatchObject([{ tcp: true }]);
});

test("the list of servers changes only with the file", () => {
  const servers = reloadingResolvConf((now) => `nameserver 192.0.2.${now}`);
  expect(servers(1)).toBe(servers(1));
  expect(servers(2)[0]!.host).toBe("192.0.2.2");
});
