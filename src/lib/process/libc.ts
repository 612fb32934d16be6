/** The part of `node:ffi` that is used here. @types/node lacks the module. */
interface Ffi {
  dlopen(library: string, signatures: object): { functions: Record<string, unknown> };
  getInt32(address: bigint): number;
  getRawPointer(bytes: Uint8Array): bigint;
  toArrayBuffer(address: bigint, length: number, copies: boolean): ArrayBuffer;
}

/** Call only if `libcFunction` has found a function. */
export const ffi = (): Ffi => process.getBuiltinModule('node:ffi') as Ffi;

/** A function of glibc. It must not block. Undefined without glibc or FFI. */
export function libcFunction<Signature>(
  name: string,
  argumentTypes: readonly string[],
  resultType = 'int32',
): Signature | undefined {
  try {
    return ffi().dlopen('libc.so.6', { [name]: { arguments: argumentTypes, return: resultType } }).functions[name] as Signature;
  } catch {
    // The packages bring both. Only a Node.js of the user's own can lack them.
    return undefined;
  }
}
