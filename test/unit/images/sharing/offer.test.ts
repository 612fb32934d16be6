/** Nodes' claims about images are trusted only as far as they are proved. */

import * as assert from 'uvu/assert';
import { digestOf } from '../../../../src/images/manifest.ts';
import { hostPlatforms } from '../../../../src/images/platform.ts';
import { selectPeers } from '../../../../src/images/sharing/image-peer-client.ts';
import type { HeldImage, ImagePeer } from '../../../../src/images/sharing/messages.ts';
import { type Offer, offerOf, trustedOffers } from '../../../../src/images/sharing/offer.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { test } from '../../../support/uvu.ts';

const node = (nodeName: string, speaksForCluster = false): ImagePeer => ({ id: `id-${nodeName}`, nodeName, speaksForCluster });
const [os = '', architecture = ''] = hostPlatforms()[0]!.split('/');
const layerDigest = digestOf(Buffer.from('layer'));
const configFor = (user: string) =>
  JSON.stringify({ os, architecture, config: { User: user }, rootfs: { diff_ids: [layerDigest] } });
const described = (text: string) => ({ digest: digestOf(Buffer.from(text)), size: text.length });
const manifestFor = (config: string) =>
  JSON.stringify({ schemaVersion: 2, config: described(config), layers: [{ digest: layerDigest, size: 5 }] });
const indexFor = (manifest: string) =>
  JSON.stringify({ schemaVersion: 2, manifests: [{ ...described(manifest), platform: { os, architecture } }] });
const held = (config: string, ...documents: string[]): HeldImage => ({
  ...{ access: 'everybody', config: Buffer.from(config).toString('base64'), addedAtMs: 1 },
  ...(documents.length > 0 && { documents }),
});
const digest = (text: string) => digestOf(Buffer.from(text));

test('a digest is proved by the chain of documents from it to the config', async () => {
  const [good, other] = [configFor('good'), configFor('other')];
  const manifest = manifestFor(good);
  const index = indexFor(manifest);
  const offer = (held: HeldImage, wanted?: string) => offerOf(node('a'), held, wanted);
  assert.is((await offer(held(good, manifest), digest(manifest)))?.config.id, digest(good));
  const byIndex = await offer(held(good, index, manifest), digest(index));
  assert.equal([byIndex?.known?.digest, byIndex?.known?.manifest.layers[0]?.digest], [digest(index), layerDigest]);
  assert.is(await offer(held(other, manifest), digest(manifest)), undefined, 'another config');
  assert.is(await offer(held(other, manifestFor(other)), digest(manifest)), undefined, 'another manifest');
  assert.is(await offer(held(good, index), digest(index)), undefined, 'the manifest for this platform is missing');
  assert.is(await offer(held(good), digest(manifest)), undefined, 'no proof');
  assert.is((await offer(held(good)))?.known, undefined, 'a tag can do without');
  assert.is(await offer(held('{}')), undefined);
  assert.is(await offer(held('no JSON', 'neither')), undefined);
});

test('the index decides the platform of an offer, and without one its config', async () => {
  const config = configFor('cross-compiled').replace(architecture, 'wasm');
  const manifest = manifestFor(config);
  assert.is((await offerOf(node('a'), held(config, indexFor(manifest), manifest), undefined))?.config.id, digest(config));
  assert.is(await offerOf(node('a'), held(config, manifest), undefined), undefined);
});

test('while no registry can be asked, the control plane is believed, or two others that agree', () => {
  const offer = (from: ImagePeer, id: string, addedAtMs: number) => ({ peer: from, config: { id }, addedAtMs }) as Offer;
  const ids = (...offers: Offer[]) => trustedOffers(offers).map(({ config }) => config.id);
  const thief = offer(node('thief'), 'bad', 100);
  assert.equal(ids(thief), []);
  assert.equal(ids(thief, offer(node('a'), 'good', 1)), []);
  assert.equal(ids(thief, offer(node('a'), 'good', 1), offer(node('b'), 'good', 2)), ['good', 'good']);
  assert.equal(ids(thief, offer(node('voter', true), 'older', 1), offer(node('voter-2', true), 'newer', 2)), ['newer', 'older']);
});

test('among many nodes, those that list the image are queried, plus a few others', () => {
  const all = Array.from({ length: 100 }, (_, at) => node(`m${at}`));
  const requested = selectPeers(all, new Set(['m3', 'm98']), seededRandom(1)).map(({ nodeName }) => nodeName);
  assert.equal(requested.slice(0, 2).sort(), ['m3', 'm98']);
  assert.is(new Set(requested).size, 16);
});

test.run();
