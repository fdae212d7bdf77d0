import { describe, expect, test } from "bun:test";
import {
  assertNoViolations,
  type Change,
  checkRevisions,
  checkWatch,
  type Delivery,
  type Read,
  type Write,
} from "./revisions.ts";

const someHistory: Change[] = [
  { key: "a", value: "1", revision: 2 },
  { key: "b", value: "2", revision: 3 },
  { key: "a", value: "3", revision: 4 },
  { key: "b", value: null, revision: 4 },
  { key: "a", value: "4", revision: 5 },
];
const someWrites: Write[] = [
  { client: 1, call: 1, return: 2, changes: [{ key: "a", value: "1" }], revision: 2 },
  { client: 1, call: 3, return: 5, changes: [{ key: "b", value: "2" }], revision: 3 },
  {
    client: 2,
    call: 4,
    return: 7,
    changes: [
      { key: "a", value: "3" },
      { key: "b", value: null },
    ],
    revision: 4,
  },
  { client: 1, call: 8, return: Number.POSITIVE_INFINITY, changes: [{ key: "a", value: "4" }] },
  { client: 2, call: 8, return: Number.POSITIVE_INFINITY, changes: [{ key: "a", value: "5" }] },
  { client: 3, call: 6, return: 12, changes: [], revision: 5 },
];
const someReads: Read[] = [
  {
    client: 3,
    call: 3,
    return: 4,
    includes: () => true,
    found: [{ key: "a", value: "1", modRevision: 2 }],
    revision: 2,
  },
  {
    client: 3,
    call: 8,
    return: 9,
    includes: (k) => k === "a",
    found: [{ key: "a", value: "3", modRevision: 4 }],
    revision: 4,
  },
  {
    client: 4,
    call: 9,
    return: 9,
    includes: (k) => k === "b",
    found: [{ key: "b", value: "2", modRevision: 3 }],
    revision: 3,
    serializable: true,
  },
];

describe("revisions", () => {
  test("that match real time, the history and the reads are accepted", () => {
    expect(checkRevisions(someHistory, someWrites, someReads)).toEqual([]);
  });

  test("of two identical unanswered deletes are attributed to the earlier call", () => {
    const gone = { key: "a", value: null };
    const history = [
      someHistory[0]!,
      { ...gone, revision: 3 },
      { key: "b", value: "2", revision: 4 },
    ];
    const unanswered = (client: number, call: number): Write => ({
      client,
      call,
      return: Number.POSITIVE_INFINITY,
      changes: [gone],
    });
    const answered = [someWrites[0]!, { ...someWrites[1]!, call: 4, return: 5, revision: 4 }];
    expect(checkRevisions(history, [...answered, unanswered(2, 6), unanswered(3, 3)], [])).toEqual(
      [],
    );
    expect(checkRevisions(history, [...answered, unanswered(2, 7), unanswered(3, 6)], [])).toEqual([
      "client 3 [6, Infinity] has revision 3, but began after client 1 [4, 5] was told 4",
    ]);
  });

  const wrong: [
    what: string,
    finding: RegExp,
    history: Change[],
    writes: Write[],
    reads: Read[],
  ][] = [
    [
      "reported for two writes",
      /both told revision 3/,
      someHistory,
      someWrites.with(0, { ...someWrites[0]!, revision: 3 }),
      someReads,
    ],
    [
      "of a lost write",
      /revision 5 for a=9, which has a=4/,
      someHistory,
      [
        ...someWrites,
        {
          ...someWrites[0]!,
          call: 9,
          return: 10,
          changes: [{ key: "a", value: "9" }],
          revision: 5,
        },
      ],
      someReads,
    ],
    [
      "without a matching write",
      /nobody asked for revision 6: c=x/,
      [...someHistory, { key: "c", value: "x", revision: 6 }],
      someWrites,
      someReads,
    ],
    [
      "of an unanswered write that happened twice",
      /nobody asked for revision 6: a=4/,
      [...someHistory, { key: "a", value: "4", revision: 6 }],
      someWrites,
      someReads,
    ],
    [
      "that contradict real-time order",
      /client 1 \[8, 9\] has revision 3, but began after client 2 \[4, 7\] was told 4/,
      someHistory,
      someWrites.with(1, { ...someWrites[1]!, call: 8, return: 9 }),
      [],
    ],
    [
      "of an unanswered write before it was called",
      /\[10, Infinity\] has revision 5, but began after client 3/,
      someHistory,
      someWrites.with(3, { ...someWrites[3]!, call: 10 }),
      [{ ...someReads[1]!, found: [{ key: "a", value: "4", modRevision: 5 }], revision: 5 }],
    ],
    [
      "of a stale read",
      /has revision 3, but began after/,
      someHistory,
      someWrites,
      someReads.with(2, { ...someReads[2]!, serializable: false }),
    ],
    [
      "of a read that saw something else",
      /read at revision 4 a=1@2; there was a=3@4/,
      someHistory,
      someWrites,
      someReads.with(1, { ...someReads[1]!, found: someReads[0]!.found }),
    ],
    [
      "out of order in the history",
      /the history has 2 after 3/,
      [someHistory[1]!, someHistory[0]!, ...someHistory.slice(2)],
      someWrites,
      someReads,
    ],
    [
      "of a torn transaction",
      /revision 4 for a=3 b=null, which has a=3/,
      someHistory.toSpliced(3, 1),
      someWrites,
      [],
    ],
  ];
  for (const [what, finding, history, writes, reads] of wrong) {
    test(`${what} are found`, () =>
      expect(checkRevisions(history, writes, reads).join("\n")).toMatch(finding));
  }

  test("are listed in an error, up to a limit", () => {
    expect(() => assertNoViolations("revisions", Array(30).fill("wrong"))).toThrow(
      /^revisions:\n {2}wrong\n(?: {2}wrong\n){19} {2}and 10 more$/,
    );
    assertNoViolations("revisions", []);
  });
});

describe("a watch", () => {
  const batches: Delivery[] = [
    { revision: 3, changes: someHistory.slice(0, 2) },
    { revision: 3, changes: [] },
    { revision: 5, changes: someHistory.slice(2) },
  ];
  const check = (deliveries: Delivery[], overrides = {}) =>
    checkWatch(someHistory, {
      start: 2,
      includes: () => true,
      deliveries,
      through: 5,
      ...overrides,
    }).join("\n");

  test("that shows the history in order is right, of all keys or of some, from any revision", () => {
    expect(check(batches)).toBe("");
    expect(
      check([{ revision: 5, changes: [someHistory[3]!] }], {
        start: 4,
        includes: (k: string) => k === "b",
      }),
    ).toBe("");
    expect(check(batches.slice(0, 2), { through: 3 })).toBe("");
  });

  const wrong: [what: string, finding: RegExp, deliveries: Delivery[]][] = [
    ["gap", /missed 3 b=2/, [{ revision: 2, changes: [someHistory[0]!] }, batches[2]!]],
    [
      "missing end",
      /missed 5 a=4/,
      [batches[0]!, { revision: 4, changes: someHistory.slice(2, 4) }],
    ],
    [
      "duplicate",
      /had 2 times 3 b=2/,
      [batches[0]!, { revision: 5, changes: someHistory.slice(1) }],
    ],
    [
      "disorder",
      /revision 2 \(a=1\) came after 3/,
      [{ revision: 3, changes: [someHistory[1]!, someHistory[0]!] }, batches[2]!],
    ],
    [
      "torn revision",
      /revision 4 \(b=null\) came after 4/,
      [
        batches[0]!,
        { revision: 4, changes: [someHistory[2]!] },
        { revision: 5, changes: someHistory.slice(3) },
      ],
    ],
    [
      "change within a revision out of order",
      /out of order/,
      [batches[0]!, { revision: 5, changes: [someHistory[3]!, someHistory[2]!, someHistory[4]!] }],
    ],
    [
      "invention",
      /had 5 c=x, which never happened/,
      [...batches, { revision: 5, changes: [{ key: "c", value: "x", revision: 5 }] }],
    ],
    [
      "change after progress past it",
      /came after progress to 4/,
      [batches[0]!, { revision: 4, changes: [] }, batches[2]!],
    ],
    [
      "header that is late",
      /an answer with revision 3 has 2 in its header/,
      [{ revision: 2, changes: someHistory.slice(0, 2) }, batches[2]!],
    ],
  ];
  for (const [what, finding, deliveries] of wrong) {
    test(`with a ${what} is found`, () => expect(check(deliveries)).toMatch(finding));
  }
});
