/** Code must work in a bundle as it does in its source. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { bundle } from '../../../scripts/bundle.ts';
import { signingRequest } from '../../../src/machinery/access/signing-request.ts';

test('the library for CSRs works from a chunk of its own', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-bundle-'));
  try {
    writeFileSync(join(dir, 'package.json'), '{"type":"module"}');
    await bundle({ library: 'src/machinery/access/certificate-library.ts' }, relative('.', dir));
    const { certificateLibrary } = await import(join(dir, 'library.js'));
    const { Pkcs10CertificateRequest } = await certificateLibrary();
    const { csr } = await signingRequest([]);
    assert.is(new Pkcs10CertificateRequest(csr).publicKey.algorithm.name, 'ECDSA');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.run();
