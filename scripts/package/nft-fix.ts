/**
 * Gives Debian's nft 1.0.6 a fix of 1.0.6.1, which no archive has. Without it, nft crashes once nft 1.1.2 or newer has written a set
 * in any table. docs/adr/0107-bundled-and-host-programs.md says why the library is patched, and neither built nor replaced.
 */
import type { Architecture } from './tree.ts';

export const nftLibrary = 'libnftables.so.1';

/** The same change for the source package. */
export const nftSourceChange = `In src/netlink.c, set_make_key() has these lines before it calls ops->parse_udata:

	if (!ops->parse_udata)
		return NULL;
`;

/** The end of set_make_key(). Each row has instructions, and their replacement if they change. The function's other jumps keep their targets. */
const instructions: Record<Architecture, [before: string, after?: string][]> = {
  amd64: [
    ['', '488b4850'], // mov rcx, ops->parse_udata
    ['', 'e31e'], // jrcxz null
    ['488b7c2408'], // mov rdi, the attribute
    ['ff5050', 'ffd1'], // call ops->parse_udata
    ['488b54241864482b142528000000'], // end: compare the stack canary
    ['7510', '750b'], // jne __stack_chk_fail
    ['4883c4285b5dc3'], // return
    ['0f1f440000', ''], // padding
    ['31c0'], // null: xor eax, eax
    ['ebe0', 'ebe5'], // jmp end
  ],
  arm64: [
    ['012840f9'], // ldr x1, ops->parse_udata
    ['', '810100b4'], // cbz x1, null
    ['e01b40f920003fd6f35341a9'], // call x1, and restore registers
    ['81040090214047f9e31f40f9220040f9630002eb'], // end: compare the stack canary
    ['020080d2', ''], // mov x2, 0, which only clears a scratch register
    ['c1000054fd7bc4a8c0035fd6'], // return, unless the canary differs
    ['f35341a9000080d2'], // null: restore registers; mov x0, 0
    ['f5ffff17', 'f6ffff17'], // b end
  ],
};

/** Returns a patched copy. Throws unless the library has the known code exactly once. */
export function withNftFix(library: Buffer, architecture: Architecture): Buffer {
  const code = (column: 0 | 1) => Buffer.from(instructions[architecture].map((row) => row[column] ?? row[0]).join(''), 'hex');
  const [before, after] = [code(0), code(1)];

  const start = library.indexOf(before);
  if (start < 0 || start !== library.lastIndexOf(before))
    throw new Error(`Debian has changed ${nftLibrary}: update scripts/package/nft-fix.ts, or delete it if Debian has the fix`);

  const patched = Buffer.from(library);
  after.copy(patched, start);
  return patched;
}
