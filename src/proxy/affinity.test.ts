import { expect, test } from "bun:test";
import { carriedClients } from "./affinity.ts";

const listing = `table ip6 t {
	set affinity-AAAAAAAA-default/web/tcp/__fd00..1/80 {
		type ipv6_addr
		size 65535
		flags dynamic,timeout
		timeout 1h
		elements = { fd00::a expires 59m30s4ms, fd00::b timeout 10m expires 20s,
			     fd00::c expires 0ms }
	}

	set affinity-BBBBBBBB-default/web/tcp/__fd00..2/80 {
		type ipv6_addr
		timeout 1h
	}
}
`;

function carried(endpoint: string, seconds: number): string[] {
  const name = `affinity-CCCCCCCC-default/web/tcp/__${endpoint}/80`;
  const after = `{ type ipv6_addr; flags dynamic,timeout; timeout ${seconds}s; }`;
  const created = [{ name, before: undefined, after }];
  const [change] = carriedClients({ family: "ip6", name: "t" }, listing, created);
  return change!.elements.map(([key]) => key);
}

test.each([
  [3600, [3571, 20, 1]],
  [60, [60, 20, 1]],
  [7200, [7171, 3620, 3600]],
])("with a timeout of %d s after one of an hour, the clients have %p s left", (timeout, left) => {
  const expected = ["a", "b", "c"].map((last, i) => `fd00::${last} timeout ${left[i]}s`);
  expect(carried("fd00..1", timeout)).toEqual(expected);
});

test("an endpoint gets no other endpoint's clients", () => {
  expect([carried("fd00..2", 60), carried("fd00..3", 60)]).toEqual([[], []]);
});
