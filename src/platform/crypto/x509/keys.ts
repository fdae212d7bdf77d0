// Keys, signatures and parsed certificates, for code that also runs on Web APIs alone.
// Such code may use only the options and members that keys.web.ts has too.
export {
  constants,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  sign,
  verify,
  X509Certificate,
} from "node:crypto";
