import { expect, test } from "bun:test";
import { compileSelector, exceedsCostLimit } from "./devices.ts";

const resultOf = (source: string): string => {
  const compiled = compileSelector(source);
  return "error" in compiled ? compiled.error : exceedsCostLimit(compiled) ? "too costly" : "fine";
};

// The expected results are kube-apiserver's.
test.each([
  ["device.driver == 'a.example.com'", "fine"],
  [
    "device.attributes['a.b'].c == 'x' && device.capacity['a.b'].mem.compareTo(quantity('1Gi')) >= 0",
    "fine",
  ],
  ["device.attributes['a.b'].version.isGreaterThan(semver('1.0.0'))", "fine"],
  ["cel.bind(d, device.attributes['x'], d.a && d.b)", "fine"],
  ["1", "must evaluate to bool or the unknown type, not int"],
  ["device.nope", "undefined field 'nope'"],
  ["self", "undeclared reference to 'self'"],
  [
    "device.attributes['a'].all(k, device.attributes['a'].all(l, device.attributes['a'].all(m, device.attributes['a'].all(n, k == l && m == n))))",
    "too costly",
  ],
])("%s: %s", (source, wanted) => expect(resultOf(source)).toContain(wanted));
