/** Detects the compression of archives and layers by their first bytes. */
export type Compression = 'gzip' | 'zstd' | 'xz' | 'bzip2';

/** The most bytes that detection needs. */
export const signatureBytes = 10;

const signatures: [Compression, RegExp][] = [
  ['gzip', /^1f8b/],
  // The second pattern is a skippable frame (RFC 8878, 3.1.2), with which some programs begin.
  ['zstd', /^(28b52ffd|5.2a4d18)/],
  ['xz', /^fd377a585a00/],
  // The first three bytes could also start the name of a tar's first file.
  ['bzip2', /^425a683[1-9](314159265359|177245385090)/],
];

export function compressionOf(start: Buffer): Compression | undefined {
  const hex = start.toString('hex', 0, signatureBytes);
  return signatures.find(([, signature]) => signature.test(hex))?.[0];
}
