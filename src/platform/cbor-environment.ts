// Disables cbor-x's native add-on. This module is evaluated before cbor-x, which reads the variable
// once.
process.env.CBOR_NATIVE_ACCELERATION_DISABLED = "true";
