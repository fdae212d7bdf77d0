import { expect, test } from "bun:test";
import { targetDependencies } from "./base-images.ts";
import { parseDockerfile } from "./dockerfile.ts";

test.each<[string, string[]]>([
  [
    "FROM node:20 AS build\nRUN x\nFROM build\nFROM node:20\nCOPY --from=build a b\nCOPY --from=0 a b",
    ["node:20"],
  ],
  [
    "FROM scratch\nCOPY --chown=1 --from=tools:1 a b\nRUN --mount=type=bind,from=data:2,target=/d true",
    ["tools:1", "data:2"],
  ],
  [
    "ARG TAG=1 REPO=a\nARG GIVEN=no\nfrom --platform=$BUILDPLATFORM \\\n # why\n  $REPO:$TAG-$GIVEN as x",
    ["a:1-yes"],
  ],
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it is the syntax under test
  ["ARG A=x\nARG B=${A#y}\nFROM a:1$B\nCOPY --from=b / /", ["b"]],
  ["FROM nginx AS nginx\nFROM nginx", ["nginx"]],
  ["FROM python\nRUN python <<END\nfrom os import path\nEND", ["python"]],
  ["FROM $UNSET\nFROM Bad:Name:\nFROM 'open", []],
])("%j names %j", (dockerfile, names) => {
  const { images } = targetDependencies(parseDockerfile(dockerfile), {
    buildArgs: new Map([["GIVEN", "yes"]]),
  });
  expect([...new Set(images.map(({ name }) => name))]).toEqual(names);
});
