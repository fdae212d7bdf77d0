import { describe, expect, test } from "bun:test";
import { parseSchedule } from "./cron.ts";
import { isZoneinfoName, loadZone } from "./zone.ts";

const iso = (at: number | undefined) => at && new Date(at).toISOString().replace(".000", "");

describe("a schedule's next times", () => {
  const cases: [schedule: string, after: string, next: string[], zone?: string][] = [
    ["*/15 * * * *", "2026-01-01T00:00:30Z", ["2026-01-01T00:15:00Z", "2026-01-01T00:30:00Z"]],
    ["* * * * *", "2026-01-01T00:00:00Z", ["2026-01-01T00:01:00Z"]],
    ["0 9-17/4 * * mon-FRI", "2026-01-02T17:00:00Z", ["2026-01-05T09:00:00Z"]],
    ["30 3 1,15 * ?", "2026-01-15T03:30:00Z", ["2026-02-01T03:30:00Z"]],
    [
      "0 0 13 * fri",
      "2026-01-01T00:00:00Z",
      ["2026-01-02T00:00:00Z", "2026-01-09T00:00:00Z", "2026-01-13T00:00:00Z"],
    ],
    // With a step, "*" is not a wildcard for the day fields.
    [
      "0 0 */20 * mon",
      "2026-01-01T00:00:00Z",
      [
        "2026-01-05T00:00:00Z",
        "2026-01-12T00:00:00Z",
        "2026-01-19T00:00:00Z",
        "2026-01-21T00:00:00Z",
      ],
    ],
    ["0 0 */1 * mon", "2026-01-01T00:00:00Z", ["2026-01-05T00:00:00Z", "2026-01-12T00:00:00Z"]],
    ["0 0 29 2 *", "2026-01-01T00:00:00Z", ["2028-02-29T00:00:00Z"]],
    ["5/20 * * * *", "2026-01-01T00:30:00Z", ["2026-01-01T00:45:00Z"]],
    ["*/70 * * * *", "2026-01-01T00:30:00Z", ["2026-01-01T01:00:00Z", "2026-01-01T02:00:00Z"]],
    ["+5, 0 * * *", "2026-01-01T00:30:00Z", ["2026-01-02T00:05:00Z"]],
    ["@hourly", "2026-01-01T05:59:59Z", ["2026-01-01T06:00:00Z"]],
    ["@yearly", "2026-01-01T00:00:00Z", ["2027-01-01T00:00:00Z"]],
    ["@weekly", "2026-01-01T00:00:00Z", ["2026-01-04T00:00:00Z"]],
    ["@every 1h30m", "2026-01-01T00:00:10Z", ["2026-01-01T01:30:10Z"]],
    ["@every 1.5h", "2026-01-01T00:00:10Z", ["2026-01-01T01:30:10Z"]],
    ["@every 500ms", "2026-01-01T00:00:10Z", ["2026-01-01T00:00:11Z"]],
    ["@every -5m", "2026-01-01T00:00:10Z", ["2026-01-01T00:00:11Z"]],
    ["0 8 * * *", "2026-01-01T00:00:00Z", ["2026-01-01T07:00:00Z"], "Europe/Berlin"],
    ["0 8 * * *", "2026-07-01T00:00:00Z", ["2026-07-01T06:00:00Z"], "Europe/Berlin"],
    [
      "TZ=Asia/Kolkata 0 8 * * *",
      "2026-07-01T00:00:00Z",
      ["2026-07-01T02:30:00Z"],
      "Europe/Berlin",
    ],
    ["CRON_TZ=UTC @daily", "2026-07-01T00:00:00Z", ["2026-07-02T00:00:00Z"], "Europe/Berlin"],
    // The clock jumps from 02:00 to 03:00 on that day.
    ["30 2 * * *", "2026-03-28T12:00:00Z", ["2026-03-30T00:30:00Z"], "Europe/Berlin"],
    ["0 3 * * *", "2026-03-28T12:00:00Z", ["2026-03-29T01:00:00Z"], "Europe/Berlin"],
    // 01:00 comes twice, and both count.
    [
      "0 1 * * *",
      "2026-11-01T00:00:00Z",
      ["2026-11-01T05:00:00Z", "2026-11-01T06:00:00Z", "2026-11-02T06:00:00Z"],
      "America/New_York",
    ],
    [
      "30 2 * * *",
      "2026-10-24T12:00:00Z",
      ["2026-10-25T00:30:00Z", "2026-10-25T01:30:00Z", "2026-10-26T01:30:00Z"],
      "Europe/Berlin",
    ],
    // The day has 25 hours.
    ["0 0 26 10 *", "2026-10-25T00:00:00Z", ["2026-10-25T23:00:00Z"], "Europe/Berlin"],
    // Midnight itself does not exist on that day.
    ["30 1 * * sun", "2024-09-07T12:00:00Z", ["2024-09-08T04:30:00Z"], "America/Santiago"],
  ];
  for (const [schedule, after, expected, zone] of cases)
    test(`${schedule} ${zone ?? ""} after ${after}`, () => {
      const found: (string | 0 | undefined)[] = [];
      const parsed = parseSchedule(schedule, loadZone(zone ?? "UTC"));
      for (
        let at: number | undefined = Date.parse(after);
        at !== undefined && found.length < expected.length;
        found.push(iso(at))
      )
        at = parsed.next(at);
      expect(found).toEqual(expected);
    });

  test("are absent for an impossible date", () => {
    for (const never of ["0 0 30 2 *", "59 23 31 2 *", ", * * * *"])
      expect(parseSchedule(never).next(0)).toBeUndefined();
  });
});

test("an invalid schedule is rejected with upstream's message", () => {
  const cases: [string, string][] = [
    ["", "empty spec string"],
    ["* * * *", "expected exactly 5 fields, found 4: [* * * *]"],
    ["0 0 0 * * *", "expected exactly 5 fields, found 6: [0 0 0 * * *]"],
    ["60 * * * *", "end of range (60) above maximum (59): 60"],
    ["1-70 * * * *", "end of range (70) above maximum (59): 1-70"],
    ["0 0 * * 7", "end of range (7) above maximum (6): 7"],
    ["0 0 0 * *", "beginning of range (0) below minimum (1): 0"],
    ["0 0 1 0 *", "beginning of range (0) below minimum (1): 0"],
    ["*/0 * * * *", "step of range should be a positive number: */0"],
    ["0 22 * * 5-1", "beginning of range (5) beyond end of range (1): 5-1"],
    ["a b c d e", 'failed to parse int from a: strconv.Atoi: parsing "a": invalid syntax'],
    ["-5 * * * *", 'failed to parse int from : strconv.Atoi: parsing "": invalid syntax'],
    ["jan * * * *", 'failed to parse int from jan: strconv.Atoi: parsing "jan": invalid syntax'],
    ["1-2-3 * * * *", "too many hyphens: 1-2-3"],
    ["1/2/3 * * * *", "too many slashes: 1/2/3"],
    ["* * L * *", 'failed to parse int from L: strconv.Atoi: parsing "L": invalid syntax'],
    ["@nonsense", "unrecognized descriptor: @nonsense"],
    ["@every", "unrecognized descriptor: @every"],
    ["@every 5d", 'failed to parse duration @every 5d: time: unknown unit "d" in duration "5d"'],
    ["TZ=Mars/Base * * * * *", "provided bad location Mars/Base: unknown time zone Mars/Base"],
  ];
  for (const [schedule, message] of cases)
    expect(() => parseSchedule(schedule)).toThrow(new RangeError(message));
});

test("a time zone has one name", () => {
  for (const name of [
    "",
    "UTC",
    "Europe/Berlin",
    "US/Eastern",
    "Asia/Calcutta",
    "EST5EDT",
    "Etc/GMT+1",
  ])
    loadZone(name);
  for (const name of ["Europe/Atlantis", "europe/berlin", "+01:00", "+0100", "utc"])
    expect(() => loadZone(name)).toThrow(new RangeError(`unknown time zone ${name}`));
});

test("a time zone is known also where the JavaScript engine resolves it to another name", () => {
  expect(isZoneinfoName("Asia/Kolkata", "Asia/Calcutta")).toBe(true);
  expect(isZoneinfoName("Etc/UTC", "UTC")).toBe(true);
  expect(isZoneinfoName("Asia/kolkata", "Asia/Calcutta")).toBe(false);
});
