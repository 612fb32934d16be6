/** Reads and repairs 64-bit ELF files. A host that installs from Git may have no tool for that. */

const sectionTypes = { dynamic: 6, note: 7 };
export const segmentTypes = { interpreter: 3, properties: 0x6474e553 };
const neededTag = 1;
const propertiesNoteType = 5;

const numberAt = (elf: Buffer, at: number) => Number(elf.readBigUInt64LE(at));

function sectionsOf(elf: Buffer) {
  return Array.from({ length: elf.readUInt16LE(60) }, (_, index) => {
    const at = numberAt(elf, 40) + 64 * index;
    const [address, start, bytes] = [numberAt(elf, at + 16), numberAt(elf, at + 24), numberAt(elf, at + 32)];
    return { type: elf.readUInt32LE(at + 4), address, start, bytes, link: elf.readUInt32LE(at + 40) };
  });
}

/** The offset of the program header of this type. */
export function segmentHeader(elf: Buffer, type: number): number | undefined {
  const headers = Array.from({ length: elf.readUInt16LE(56) }, (_, index) => numberAt(elf, 32) + 56 * index);
  return headers.find((at) => elf.readUInt32LE(at) === type);
}

export function neededLibraries(elf: Buffer): string[] {
  const sections = sectionsOf(elf);
  const dynamic = sections.find(({ type }) => type === sectionTypes.dynamic);
  if (!dynamic) return [];

  const entries = Array.from({ length: dynamic.bytes / 16 }, (_, index) => dynamic.start + 16 * index);
  return entries
    .filter((at) => numberAt(elf, at) === neededTag)
    .map((at) => sections[dynamic.link]!.start + numberAt(elf, at + 8))
    .map((start) => elf.toString('utf8', start, elf.indexOf(0, start)));
}

/** Debian 12's patchelf moves the note of GNU properties, but not its program header. Linux on arm64 refuses to start such a file. */
export function repairProperties(elf: Buffer): void {
  const header = segmentHeader(elf, segmentTypes.properties);
  if (header === undefined) return;
  const note = sectionsOf(elf).find(
    ({ type, start }) => type === sectionTypes.note && elf.readUInt32LE(start + 8) === propertiesNoteType,
  );
  if (!note) throw new Error('an ELF file has a program header for GNU properties, but no such note');

  for (const [index, value] of [note.start, note.address, note.address].entries())
    elf.writeBigUInt64LE(BigInt(value), header + 8 + 8 * index);
}
