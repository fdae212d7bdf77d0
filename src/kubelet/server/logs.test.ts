import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { seeded } from "../../testing/seed.ts";
import { openLog } from "../cri/log-file.ts";
import { findLogStart } from "../cri/log-tail.ts";
import { type LogOptions, readLog } from "./log-reader.ts";
import { logOptions } from "./logs.ts";

let dir: string;
let path: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "log-"));
  path = join(dir, "0.log");
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const line = (second: number, text: string, stream = "stdout", tag = "F") =>
  `2026-01-01T00:00:0${second}.123456789Z ${stream} ${tag} ${text}\n`;
const idle = { running: () => false, onChange: () => () => {} };

async function read(options: LogOptions, isRunning = false): Promise<string> {
  let text = "";
  const source = { path, ...idle, running: () => isRunning };
  for await (const chunk of readLog(source, options, new AbortController().signal))
    text += chunk.toString();
  return text;
}

describe("readLog", () => {
  beforeEach(() =>
    writeFileSync(
      path,
      line(0, "zero") +
        line(1, "one", "stderr") +
        line(2, "two ", "stdout", "P") +
        line(2, "parts") +
        line(3, ""),
    ),
  );

  const cases: [title: string, options: LogOptions, expected: string][] = [
    ["gives what the application wrote, lines in parts joined", {}, "zero\none\ntwo parts\n\n"],
    ["gives the last lines", { tail: 2 }, "two parts\n\n"],
    ["gives nothing for a tail of none", { tail: 0 }, ""],
    ["gives all for a tail longer than the file", { tail: 99 }, "zero\none\ntwo parts\n\n"],
    ["leaves out what is older", { since: Date.UTC(2026, 0, 1, 0, 0, 2) }, "two parts\n\n"],
    ["gives one stream", { stream: "stderr" }, "one\n"],
    ["stops at its limit", { limitBytes: 7 }, "zero\non"],
    [
      "puts the time before each line, but not into one",
      { timestamps: true, since: Date.UTC(2026, 0, 1, 0, 0, 2) },
      "2026-01-01T00:00:02.123456789Z two parts\n2026-01-01T00:00:03.123456789Z \n",
    ],
  ];
  for (const [title, options, expected] of cases)
    test(title, async () => expect(await read(options)).toBe(expected));

  test("finds the tail across blocks of a large file", async () => {
    writeFileSync(path, Array.from({ length: 5000 }, (_, i) => line(0, `number ${i}`)).join(""));
    expect(await read({ tail: 2 })).toBe("number 4998\nnumber 4999\n");
    expect((await read({})).split("\n").length).toBe(5001);
  });
});

describe("sinceTime in a large log", () => {
  const START = Date.UTC(2026, 0, 1);
  const at = (second: number, text: string, stream = "stdout", tag = "F") =>
    `${new Date(START + second * 1000).toISOString()} ${stream} ${tag} ${text}\n`;
  const textOf = (second: number): string => `${second}`.padEnd(200);
  const seconds = (from: number, to: number) =>
    Array.from({ length: to - from }, (_, i) => from + i);
  const logOf = (all: number[]) => all.map((second) => at(second, textOf(second))).join("");
  const printed = (all: number[]) => all.map((second) => `${textOf(second)}\n`).join("");

  test.each([0, 1, 2500, 4999, 5000])("from second %d, reads little before it", async (second) => {
    writeFileSync(path, logOf(seconds(0, 5000)));
    const since = START + second * 1000;
    expect(await read({ since })).toBe(printed(seconds(second, 5000)));
    await using file = await openLog(path);
    const { offset } = await findLogStart(file, path, { since }, true);
    expect(logOf(seconds(0, second)).length - offset).toBeLessThan(200_000);
  });

  test("gives a line whole that began long before", async () => {
    const end = at(5000, "end", "stderr");
    writeFileSync(path, at(0, "start ", "stderr", "P") + logOf(seconds(0, 5000)) + end);
    expect(await read({ since: START + 5_000_000 })).toBe("start end\n");
  });

  test("gives the lines from before the clock was set back", async () => {
    writeFileSync(path, logOf([...seconds(4000, 6000), ...seconds(0, 4500)]));
    expect(await read({ since: START + 5_000_000 })).toBe(printed(seconds(5000, 6000)));
  });
});

describe("the partial records of conmon", () => {
  const part = (text: string, stream = "stdout") => line(0, text, stream, "P");

  test("are joined by stream, with the time of the last", async () => {
    writeFileSync(path, part("saved ") + line(1, "warning", "stderr") + line(2, "order"));
    expect(await read({})).toBe("warning\nsaved order\n");
    expect(await read({ tail: 1, timestamps: true })).toBe(
      "2026-01-01T00:00:02.123456789Z saved order\n",
    );
  });

  test("show an unfinished line only if it is long, or the container has exited", async () => {
    writeFileSync(path, line(0, "first") + part("waiting") + part("."));
    expect(await read({}, true)).toBe("first\n");
    expect(await read({ tail: 1 }, true)).toBe("first\n");
    expect(await read({ follow: true })).toBe("first\nwaiting.");
    expect(await read({ tail: 1 })).toBe("waiting.");
    expect(await read({ tail: 0 })).toBe("");
    appendFileSync(path, part("x".repeat(16_384)));
    expect(await read({}, true)).toEndWith("xxx");
  });

  test("are joined over a rotation", async () => {
    writeFileSync(`${path}.20260101-000000`, line(0, "old") + part("be"));
    writeFileSync(path, part("gun") + line(1, " and ended"));
    expect(await read({})).toBe("begun and ended\n");
    expect(await read({ tail: 5 })).toBe("begun and ended\n");
  });

  test("give a follower the whole line that was unfinished when it came", async () => {
    writeFileSync(path, part("be") + line(0, "old", "stderr") + line(0, "last", "stderr"));
    const source = { path, running: () => true, onChange: () => () => {} };
    let text = "";
    for await (const chunk of readLog(source, { follow: true, tail: 1 }, AbortSignal.any([]))) {
      text += chunk.toString();
      if (text !== "last\n") break;
      appendFileSync(path, line(1, "gun"));
    }
    expect(text).toBe("last\nbegun\n");
  });

  test("give the last lines for any tail, wherever the reads of two streams end", async () => {
    const random = seeded();
    const unfinished = { stdout: "", stderr: "" };
    const lines: string[] = [];
    let log = "";
    for (let i = 0; i < 3000; i++) {
      const stream = random() < 0.02 ? "stderr" : "stdout";
      const text = `${i} stderr F `.repeat(random() * 8);
      const isPartial = random() < 0.5;
      log += line(0, text, stream, isPartial ? "P" : "F");
      if (!isPartial) lines.push(`${unfinished[stream]}${text}\n`);
      unfinished[stream] = isPartial ? unfinished[stream] + text : "";
    }
    writeFileSync(path, log);
    for (const tail of [1, 2, 7, 60, 700, 1400, 9999])
      expect(await read({ tail }, true)).toBe(lines.slice(-tail).join(""));
  });
});

test("tail returns the requested lines while the container writes, and follow adds the new ones", async () => {
  const collect = async (options: LogOptions) => {
    writeFileSync(path, line(0, "first") + line(1, "second") + line(2, "third"));
    const gone = new AbortController();
    let accesses = 0;
    // The third call comes after the tail is located and before it is read.
    const running = () => {
      if (++accesses === 3) appendFileSync(path, line(3, "more"));
      return true;
    };
    let text = "";
    for await (const chunk of readLog(
      { path, running, onChange: () => () => {} },
      options,
      gone.signal,
    )) {
      text += chunk.toString();
      if (options.follow && text.endsWith("more\n")) gone.abort();
    }
    return text;
  };
  expect(await collect({ tail: 2 })).toBe("second\nthird\n");
  expect(await collect({ tail: 2, follow: true })).toBe("second\nthird\nmore\n");
});

test("a follower sees what comes, over a rotation, until the container has ended", async () => {
  writeFileSync(path, line(0, "first"));
  let running = true;
  let changed = () => {};
  const source = {
    path,
    running: () => running,
    onChange: (fn: () => void) => {
      changed = fn;
      return () => {};
    },
  };
  const got: string[] = [];
  for await (const chunk of readLog(source, { follow: true }, new AbortController().signal)) {
    got.push(chunk.toString());
    if (got.length === 1) appendFileSync(path, line(1, "second"));
    else if (got.length === 2) {
      appendFileSync(path, line(2, "last of the old"));
      renameSync(path, `${path}.1`);
      writeFileSync(path, line(3, "new file"));
    } else if (got.at(-1)!.includes("new file")) {
      running = false;
      changed();
    }
  }
  expect(got.join("")).toBe("first\nsecond\nlast of the old\nnew file\n");
});

test("a follower sees what was written between its last read and a rotation", async () => {
  writeFileSync(path, line(0, "first"));
  const gone = new AbortController();
  let rotate = false;
  const source = {
    // Accessed at the end of the file, to check for a rotation.
    get path() {
      if (rotate) {
        rotate = false;
        appendFileSync(path, line(1, "last of the old"));
        renameSync(path, `${path}.1`);
        writeFileSync(path, line(2, "new file"));
      }
      return path;
    },
    running: () => true,
    onChange: () => () => {},
  };
  let text = "";
  for await (const chunk of readLog(source, { follow: true }, gone.signal)) {
    text += chunk.toString();
    if (text === "first\n") rotate = true;
    if (text.endsWith("new file\n")) gone.abort();
  }
  expect(text).toBe("first\nlast of the old\nnew file\n");
});

test("a follower sees writes in quick succession", async () => {
  writeFileSync(path, "");
  const gone = new AbortController();
  let seen = "";
  let more = Promise.withResolvers<void>();
  const reading = (async () => {
    for await (const chunk of readLog(
      { path, running: () => true, onChange: () => () => {} },
      { follow: true },
      gone.signal,
    )) {
      seen += chunk.toString();
      more.resolve();
    }
  })();
  for (let i = 0; i < 20; i++) {
    appendFileSync(path, line(0, `first ${i}`));
    while (!seen.includes(`first ${i}`)) {
      await more.promise;
      more = Promise.withResolvers();
    }
    appendFileSync(path, line(0, `second ${i}`));
    while (!seen.includes(`second ${i}`)) {
      await more.promise;
      more = Promise.withResolvers();
    }
  }
  gone.abort();
  await reading;
});

test("a follower stops when its client disconnects", async () => {
  writeFileSync(path, "");
  const gone = new AbortController();
  const reading = (async () => {
    for await (const _ of readLog(
      { path, running: () => true, onChange: () => () => {} },
      { follow: true },
      gone.signal,
    ))
      throw new Error("nothing was written");
  })();
  gone.abort();
  await reading;
});

test("options are read as kubectl sends them, and bad ones refused", () => {
  const now = Date.UTC(2026, 0, 1);
  const parse = (q: string) => logOptions(new URLSearchParams(q), now);
  expect(
    parse("follow=true&tailLines=5&sinceSeconds=10&timestamps=true&previous=true"),
  ).toMatchObject({
    follow: true,
    tail: 5,
    since: now - 10_000,
    timestamps: true,
    previous: true,
  });
  expect(() => parse("tailLines=-1")).toThrow("invalid tailLines");
  expect(() => parse("sinceTime=yesterday")).toThrow("invalid sinceTime");
});

test("a symbolic link in place of a log is not followed, except to Docker's own logs", async () => {
  const id = "a".repeat(64);
  mkdirSync(join(dir, "containers", id), { recursive: true });
  const [docker, secret] = [join(dir, "containers", id, `${id}-json.log`), join(dir, "secret")];
  for (const file of [docker, secret]) writeFileSync(file, "text");
  symlinkSync(secret, path);
  await expect(openLog(path)).rejects.toThrow(
    `log file ${path} is a symbolic link, which is not followed`,
  );
  rmSync(path);
  symlinkSync(docker, path);
  await using file = await openLog(path);
  expect(await file.readFile("utf8")).toBe("text");
});
