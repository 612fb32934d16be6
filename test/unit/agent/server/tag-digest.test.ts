/** Registry lookups that a node makes for the leader. */
import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import * as assert from 'uvu/assert';
import { tagDigest } from '../../../../src/agent/server/tag-digest.ts';
import type { Keyring } from '../../../../src/images/types.ts';
import { test } from '../../../support/uvu.ts';

test('the registry is asked with the pod’s pull secrets, and never by pulling the image', async () => {
  const digest = `registry.test/web@sha256:${'1'.repeat(64)}`;
  const requests: unknown[] = [];
  const images = {
    async tagDigest(image: string, keyring: Keyring | undefined) {
      requests.push([image, keyring?.get('registry.test')]);
      return digest;
    },
  };
  const auths = { 'registry.test': { username: 'ann', password: 'a' } };
  const data = { '.dockerconfigjson': Buffer.from(JSON.stringify({ auths })).toString('base64') };
  const query = { image: 'registry.test/web:1', digest, secrets: [{ metadata: { name: 'pull', uid: 'u' }, data }] };
  const request = () => Readable.from([Buffer.from(JSON.stringify(query))]) as IncomingMessage;
  const { signal } = new AbortController();
  assert.equal(await tagDigest({ images }, request(), signal), { digest });
  const credentials = { username: 'ann', password: 'a', secret: 'u' };
  assert.equal(requests, [['registry.test/web:1', [credentials]]]);
  const refused = await tagDigest({ images, cri: {} }, request(), signal).catch(({ code }) => code);
  assert.equal([refused, requests.length], [404, 1]);
});

test.run();
