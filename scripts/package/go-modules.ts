/** Reads the list of modules that Go's linker writes into each binary, as `go version -m` does. Pure. */

export interface GoModule {
  name: string;
  version: string;
}

/** The marker, the pointer size, and the flag that the strings follow the header. */
const headerStart = Buffer.from('\xff Go buildinf:\x08\x02', 'latin1');
const headerBytes = 32;

/** `version` is the program's. A build from a source archive does not record it. */
export function goModules(binary: Buffer, version: string): GoModule[] {
  const start = binary.indexOf(headerStart);
  if (start < 0) throw new Error('the program has no build information of Go 1.18 or later');
  const compiler = readString(binary, start + headerBytes);
  const { text } = readString(binary, compiler.end);

  const modules = [{ name: 'stdlib', version: compiler.text.replace(/^go([\d.]+).*/, 'v$1') }];
  for (const [, kind, name = '', recorded = ''] of text.matchAll(/^(mod|dep|=>)\t(\S+)\t(\S+)/gm)) {
    // A replacement follows the module that it replaces.
    if (kind === '=>') modules.pop();
    modules.push({ name, version: kind === 'mod' ? `v${version}` : recorded });
  }
  // Those are directories of the program's own repository.
  return modules.filter((one) => one.version !== '(devel)');
}

/** A varint with the length, then the bytes. */
function readString(binary: Buffer, start: number): { text: string; end: number } {
  let length = 0;
  for (let at = start; ; at++) {
    const byte = binary.readUInt8(at);
    length += (byte & 0x7f) * 128 ** (at - start);
    if (byte < 0x80) return { text: binary.toString('latin1', at + 1, at + 1 + length), end: at + 1 + length };
  }
}
