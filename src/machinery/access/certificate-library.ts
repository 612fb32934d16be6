/** The library for CSRs and certificates. Loaded on first use, since it would slow down every start. */
export type CertificateLibrary = typeof import('@peculiar/x509');

export async function certificateLibrary(): Promise<CertificateLibrary> {
  // The library needs this before it is evaluated. A bundle's chunks do not keep the order of static imports.
  await import('reflect-metadata');
  return import('@peculiar/x509');
}
