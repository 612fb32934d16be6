/** Files with secrets, as editors and PowerShell save them. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { readCredentials } from '../../../src/backup/targets/s3-credentials.ts';
import { recoveryKeys } from '../../../src/cli/recovery/recovery-key.ts';
import { receiverIo } from '../../../src/cluster/alerts/linux/index.ts';
import { readGivenToken } from '../../../src/cluster/membership/linux/token-file.ts';
import { parseConfig } from '../../../src/config/linux/load.ts';
import { openIdSettings } from '../../../src/config/open-id.ts';
import { linuxFiles } from '../../../src/host/linux/index.ts';
import { RegistriesFile } from '../../../src/images/registry/registries-file.ts';
import { test } from '../../support/uvu.ts';

const dir = mkdtempSync(join(tmpdir(), 'kontiki-secrets-'));
const file = join(dir, 'secret');
test.after(() => rmSync(dir, { recursive: true }));

const utf16 = (text: string) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le');
const encodings = [(text: string) => Buffer.from(`\ufeff${text}`), utf16, (text: string) => utf16(text).swap16()];
const key = `AGE-SECRET-KEY-1${'Q'.repeat(58)}`;

const openIdSecret = () =>
  openIdSettings(
    linuxFiles,
    parseConfig(JSON.stringify({ openId: { issuerUrl: 'https://a.test', clientId: 'a', clientSecretFile: file } }), 'x'),
  )?.clientSecret?.();

const readers: [name: string, text: string, read: () => unknown, expected: unknown][] = [
  ['a recovery key', `# Büro\n${key}\n`, () => recoveryKeys({ recoveryKey: file })(), [key]],
  ['a join token', 'kontiki.a.b.c\n', () => readGivenToken(file), 'kontiki.a.b.c'],
  ['an OpenID client secret', 'sesame\n', openIdSecret, 'sesame'],
  ["an alert receiver's token", '123:abc\n', () => receiverIo.readSecret(file), '123:abc'],
  [
    'an S3 credentials file',
    '# Büro\naws_access_key_id = a\naws_secret_access_key = b\n',
    () => readCredentials({ credentialsFile: file }, {}),
    { accessKeyId: 'a', secretAccessKey: 'b' },
  ],
  [
    'a registries file',
    '# Büro\nconfigs:\n  a.test:\n    auth: {username: a, password: b}\n',
    () => [...new RegistriesFile(file).read().configs.keys()],
    ['a.test'],
  ],
];

for (const [name, text, read, expected] of readers) {
  test(`${name} is read in any common encoding`, async () => {
    for (const encode of encodings) {
      writeFileSync(file, encode(text), { mode: 0o600 });
      assert.equal(await read(), expected);
    }
  });

  test(`${name} in another encoding is refused with the file's name`, async () => {
    for (const bytes of [Buffer.from(`# Büro\n${text}`, 'latin1'), Buffer.from(text, 'utf16le'), utf16(text).subarray(0, -1)]) {
      writeFileSync(file, bytes, { mode: 0o600 });
      const error = await Promise.resolve()
        .then(read)
        .then(
          () => undefined,
          (caught) => caught,
        );
      assert.match(error?.message ?? '', file);
    }
  });
}

test.run();
