import { expect, test } from "bun:test";
import { parseChallenges } from "./challenge.ts";

const rows: [header: string, expected: [string, Record<string, string>][]][] = [
  ["", []],
  ["Basic", [["basic", {}]]],
  [
    'Bearer realm="https://a.test/token?x=1,2",service="a",scope="repository:a:pull,push repository:b:pull"',
    [
      [
        "bearer",
        {
          realm: "https://a.test/token?x=1,2",
          service: "a",
          scope: "repository:a:pull,push repository:b:pull",
        },
      ],
    ],
  ],
  ['BEARER Realm = "r" , ,SERVICE=s', [["bearer", { realm: "r", service: "s" }]]],
  [
    "Bearer realm=https://a.test/token,service=a.test:5000",
    [["bearer", { realm: "https://a.test/token", service: "a.test:5000" }]],
  ],
  ['Bearer realm="r" service=""', [["bearer", { realm: "r", service: "" }]]],
  [
    'Basic realm="say \\"a, Bearer realm=b\\" \\\\", Bearer realm="r"',
    [
      ["basic", { realm: 'say "a, Bearer realm=b" \\' }],
      ["bearer", { realm: "r" }],
    ],
  ],
  [
    'Negotiate a/b+c==, NTLM, Basic realm="r"',
    [
      ["negotiate", {}],
      ["ntlm", {}],
      ["basic", { realm: "r" }],
    ],
  ],
];

test.each(rows)("the challenges of %j are parsed", (header, expected) => {
  expect(
    parseChallenges(header).map(({ scheme, parameters }) => [
      scheme,
      Object.fromEntries(parameters),
    ]),
  ).toEqual(expected);
});
