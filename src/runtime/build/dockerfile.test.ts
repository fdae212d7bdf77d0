import { expect, test } from "bun:test";
import { targetDependencies, withImage } from "./base-images.ts";
import { parseDockerfile, rewrite } from "./dockerfile.ts";

test.each<[string, string[]]>([
  ["RUN <<END\nFROM inside\nEND\nUSER a", ["RUN<<", "USER"]],
  ["COPY <<-'A' <<B /x/\n\tA\nA\nB\nUSER a", ["COPY<<", "USER"]],
  ["RUN cat << END\nFROM inside\nEND", ["RUN<<"]],
  ['RUN echo "<<END" $((1 << 2)) <<<word\nUSER a', ["RUN", "USER"]],
  ['RUN ["cat", "<<END"]\nENV A=<<END', ["RUN", "ENV"]],
  ["# escape=`\nCOPY a `\n b\\\nUSER a", ["COPY", "USER"]],
  ["# other=1\n# escape=`\nCOPY a \\\n b", ["COPY"]],
])("%j has the instructions %j", (text, names) => {
  expect(
    parseDockerfile(text).instructions.map(
      ({ name, hasHeredoc }) => name + (hasHeredoc ? "<<" : ""),
    ),
  ).toEqual(names);
});

test("only the stages that the target needs count, each with its platform", () => {
  const dockerfile = parseDockerfile(
    "FROM --platform=$BUILDOS/x a AS One\nFROM unused\nFROM b AS two\nCOPY --from=one / /\nFROM last",
  );
  const { images } = targetDependencies(dockerfile, {
    buildArgs: new Map(),
    target: "TWO",
    platform: "linux/s390x",
  });
  expect(images.map(({ name, platform }) => `${name} ${platform}`)).toEqual([
    "b linux/s390x",
    "a linux/x",
  ]);
});

test("images are replaced where they are named, and every other line stays where it is", () => {
  const dockerfile = parseDockerfile(
    'ARG A=a\nFROM \\\n $A AS a1\nRUN --mount="target=/a b,from=a" <<END\nFROM a\nEND\ncopy  a a',
  );
  const { images } = targetDependencies(dockerfile, { buildArgs: new Map() });
  const changed = rewrite(dockerfile, (i) =>
    images.reduce(
      (to, use) => (use.instruction === i ? withImage(to, use.rawReference, "new") : to),
      i,
    ),
  );
  expect(changed).toBe(
    "ARG A=a\n\nFROM new AS a1\nRUN --mount=target=/a\\ b,from=new <<END\nFROM a\nEND\ncopy  a a",
  );
});
