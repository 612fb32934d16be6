/** Code must work in a bundle as it does in its source. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import * as assert from 'uvu/assert';
import { bundle, bundlePrograms } from '../../../scripts/bundle.ts';
import { SourceLineTable } from '../../../scripts/source-lines.ts';
import { signingRequest } from '../../../src/machinery/access/signing-request.ts';
import { test } from '../../support/uvu.ts';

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

test('a lazy import that is listed as a part is inlined, and a part that nothing imports fails the build', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-bundle-'));
  try {
    writeFileSync(join(dir, 'main.ts'), "await import('./part.ts');");
    writeFileSync(join(dir, 'part.ts'), 'console.log(1);');
    const build = (parts: string[]) =>
      bundlePrograms({ main: join(dir, 'main.ts') }, relative('.', dir), parts, new SourceLineTable());
    assert.ok('part' in (await build([])).late);
    assert.not('part' in (await build(['part'])).late);
    assert.instance(await build(['renamed']).catch((error: unknown) => error), Error);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('the order in which entry points were found does not change the build', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-bundle-'));
  const out = relative('.', join(dir, 'out'));
  const build = async (names: string[]) => {
    const lines = new SourceLineTable();
    await bundle(Object.fromEntries(names.map((name) => [name, join(dir, `${name}.ts`)])), out, lines);
    lines.write(out);
    return readdirSync(out).map((file) => [file, readFileSync(join(out, file), 'latin1')]);
  };

  try {
    for (const name of ['a', 'b']) writeFileSync(join(dir, `${name}.ts`), `console.log('${name}');`);
    assert.equal(await build(['a', 'b']), await build(['b', 'a']));
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.run();
