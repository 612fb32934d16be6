/** Image requests between nodes: who gets what, and what a request reveals to its receiver. */

import * as assert from 'uvu/assert';
import { holdersOf, secretsMarkOf } from '../../../../src/images/image-marks.ts';
import { accessOf, accessProof, layerToken, parseImageQuery, type Requester } from '../../../../src/images/sharing/messages.ts';
import { test } from '../../../support/uvu.ts';

const ann = [{ username: 'ann', password: 'a', secret: 'uid-a' }];
const bob = [{ username: 'bob', password: 'b', secret: 'uid-b' }];
const member: Requester = { from: 'asking', to: 'asked', speaksForCluster: true };
const worker: Requester = { ...member, speaksForCluster: false };
const image = 'example.com/a:1';
const proofOf = (credentials: typeof ann, requester = worker, name = image) =>
  accessProof(secretsMarkOf(credentials)!, requester, name);

test('a private image needs the proof of a secret that its registry has accepted', () => {
  const marks = holdersOf(ann);
  assert.is(accessOf(marks, worker, { image, proof: proofOf(ann) }), 'proven');
  const renewed = [{ ...ann[0]!, password: 'new' }];
  assert.is(accessOf(marks, worker, { image, proof: proofOf(renewed) }), 'proven', 'the same secret with a new password');
  for (const requester of [worker, member]) {
    assert.is(accessOf(marks, requester, { image }), undefined);
    assert.is(accessOf(marks, requester, { image, proof: proofOf(bob, requester) }), undefined);
    assert.is(accessOf(marks, requester, { image, proof: '' }), undefined);
  }
});

test('a proof shown to one node is invalid for another node, requester or image', () => {
  const marks = holdersOf(ann);
  const shown = proofOf(ann);
  assert.is(accessOf(marks, { ...worker, to: 'another' }, { image, proof: shown }), undefined);
  assert.is(accessOf(marks, { ...worker, from: 'another' }, { image, proof: shown }), undefined);
  assert.is(accessOf(marks, worker, { image: 'example.com/b:1', proof: shown }), undefined);
  assert.is.not(layerToken('sha256:1', worker), layerToken('sha256:1', { ...worker, to: 'another' }));
});

test('public images are for every member, imported ones only for the control plane', () => {
  assert.is(accessOf(holdersOf([undefined]), worker, { image }), 'everybody');
  assert.is(accessOf('imported', worker, { image }), undefined);
  assert.is(accessOf('imported', member, { image }), 'imported');
  assert.is(accessOf(undefined, member, { image }), undefined, 'nobody knows who may have it');
});

test('credentials that are from no secret prove nothing', () => {
  assert.is(secretsMarkOf([undefined]), undefined);
  assert.is(secretsMarkOf([{ username: 'ann', password: 'a' }, ...bob]), undefined);
});

test('only questions in the right form are understood', () => {
  const token = 'a'.repeat(64);
  const good = [{ image }, { image, proof: 'x' }, { has: image }, { layers: [] }, { layers: [token] }, { layer: token, from: 5 }];
  for (const request of good) assert.equal(parseImageQuery(JSON.stringify(request)), request);
  const bad = [
    null,
    1,
    [],
    {},
    { image: 1 },
    { image: 'a'.repeat(1_000) },
    { has: 'a'.repeat(1_000) },
    { layers: ['../a'] },
    { layers: Array(200).fill(token) },
  ];
  for (const request of [...bad, { layer: token }, { layer: token, from: -1 }, { layer: token, from: 0.5 }]) {
    assert.is(parseImageQuery(JSON.stringify(request)), undefined, JSON.stringify(request));
  }
  assert.is(parseImageQuery('{'), undefined);
});

test.run();
