// biome-ignore-all lint/suspicious/noTemplateCurlyInString: it is the syntax under test
import { expect, test } from "bun:test";
import { parseDockerfile } from "../../../runtime/build/dockerfile.ts";
import { featuresOf } from "./features.ts";

test.each<[string, string[]]>([
  ["COPY --link --chown=1 --chmod=755 --from=a a b", ["COPY --link"]],
  ["COPY --chmod=u+x --parents a b", ["symbolic modes in --chmod", "COPY --parents"]],
  ["RUN --mount=type=bind,source=a,target=a true", ["a relative target in RUN --mount"]],
  ["RUN --mount=target=/a --mount=type=cache,target=$HOME --mount=type=secret,target=a true", []],
  [
    "RUN --network=none --mount=type=secret,id=a,env=A true",
    ["env in RUN --mount=type=secret", "RUN --network"],
  ],
  ['ENV A="${B%x}"', ["patterns in variable substitutions"]],
  ["ENV A='${B%x}' C=${D:-/}", []],
  ["RUN echo ${A%x}", []],
])("%s needs %j", (line, names) => {
  expect(
    parseDockerfile(line)
      .instructions.flatMap(featuresOf)
      .map(({ name }) => name),
  ).toEqual(names);
});
