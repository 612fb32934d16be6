/** The library that parses CSRs. Loaded on first use, since it would slow down every start. */
export type CertificateLibrary = typeof import('@peculiar/x509');

export async function certificateLibrary(): Promise<CertificateLibrary> {
  // The library needs this before it is evaluated.
  await import('reflect-metadata');
  // It is CommonJS, so a bundle that loads it as a chunk has no named exports.
  return (await import('@peculiar/x509')).default;
}
