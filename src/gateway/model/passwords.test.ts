import { expect, test } from "bun:test";
import { passwordCheck } from "./passwords.ts";

const PASSWORD = "correct horse battery staple, and then some more words";

// The hashes are from `openssl passwd` and libxcrypt.
test.each([
  "$apr1$saltsalt$gwnCK3QugE2/E.T.Mb4TJ.",
  "$1$abc$H98njvcul7qopXNgj92no/",
  "$5$sixteencharsalts$OiVYNoMFZUCHF1QjqggXBkuJ1oUJNmkMG/CgyrCzlM2",
  "$6$rounds=1000$salt$JcSYdRlYRHsnInRWbL1WA2cI2U5h8QlivUKjUH9g0NUnJ1nQo6GW5Wfcokb.LHmcp425X9rUHmfAcxmcMSbqL.",
  "$2y$04$abcdefghijklmnopqrstuuMcLPwsE7tWznz3wv7.lgmYfv6niLclu",
  "{SHA}VVoIkZJX1PcO2GF8edSrrMfIr6Q=",
  "{SSHA}QfxiiHIJQmzJIyLzIMZYLfLCznpzYWx0",
  "{PLAIN}correct horse battery staple, and then some more words",
])("%s accepts only its password", async (hash) => {
  const results = [PASSWORD, PASSWORD.slice(1), ""].map((password) =>
    passwordCheck(hash)!(Buffer.from(password)),
  );
  expect(await Promise.all(results)).toEqual([true, false, false]);
});

test.each([
  "abJnggxhB/yWI",
  `$2y$13$${"a".repeat(53)}`,
  `$6$rounds=50001$salt$${"a".repeat(86)}`,
  "",
])("%j is not supported", (hash) => expect(passwordCheck(hash)).toBeUndefined());
