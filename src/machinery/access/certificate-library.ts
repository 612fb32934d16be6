/** The library that parses CSRs. Loaded on first use, since it would slow down every start. */
export type CertificateLibrary = typeof import('@peculiar/x509');

export async function certificateLibrary(): Promise<CertificateLibrary> {
  // The library needs this before it is evaluated.
  await import('reflect-metadata');
  return import('@peculiar/x509');
}
