/** File server drivers create a directory per PVC in one share, named as the StorageClass specifies. */
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { namespace, type Storage, withStorage } from '../csi-storage.ts';

const test = suite('csi-folders');
// biome-ignore lint/suspicious/noTemplateCurlyInString: the class has it so
const parameters = { subDir: '${pvc.metadata.namespace}-${pvc.metadata.name}' };
const isBound = (storage: Storage, claim: string) => () => storage.found(claim)?.status?.phase === 'Bound';
const volumeOf = (storage: Storage, claim: string) => storage.found(claim)!.spec!.volumeName!;

test('PVCs get their own directories: deleting one leaves the data of the others', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass({ parameters });
    for (const claim of ['first', 'second']) {
      await storage.claim(claim);
      await storage.until(isBound(storage, claim), `${claim} is bound`);
    }
    assert.equal(readdirSync(storage.store).sort(), ['default-first', 'default-second']);
    writeFileSync(join(storage.store, 'default-second', 'data'), 'x');
    await storage.client.delete(r.persistentVolumeClaims, 'first', { namespace });
    await storage.until(() => storage.client.all(r.persistentVolumes).length === 1, 'its volume is gone');
    assert.equal(readdirSync(storage.store), ['default-second']);
    assert.ok(existsSync(join(storage.store, 'default-second', 'data')));
  }));

test('a directory that two PVCs came to share stays until both are gone', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass({ parameters });
    const driver = storage.drivers.get('one')!;
    const respond = driver.answer.bind(driver);
    driver.answer = (method, request) => respond(method, method.endsWith('CreateVolume') ? { ...request, parameters } : request);
    for (const claim of ['first', 'second']) {
      await storage.claim(claim);
      await storage.until(isBound(storage, claim), `${claim} is bound`);
    }
    const [shared = ''] = readdirSync(storage.store);
    const kept = volumeOf(storage, 'second');
    await storage.client.delete(r.persistentVolumeClaims, 'first', { namespace });
    await storage.until(() => storage.events('VolumeFailedDelete').length > 0, 'it is reported');
    const why = `the driver stores it in the same directory as volume "${kept}", which is still needed`;
    assert.equal(storage.events('VolumeFailedDelete'), [why]);
    assert.ok(existsSync(join(storage.store, shared)));
    await storage.client.delete(r.persistentVolumeClaims, 'second', { namespace });
    await storage.until(() => storage.client.all(r.persistentVolumes).length === 0, 'both volumes are gone');
    assert.equal(readdirSync(storage.store), []);
  }));

test('a driver that rejects PVC metadata is retried without it, unless its directories are named after PVCs', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one', undefined, undefined, undefined, { parameters: ['kind', 'subDir'] });
    await storage.storageClass({ parameters: { kind: 'fast' } });
    await storage.claim('db');
    await storage.until(isBound(storage, 'db'), 'it is bound');
    await storage.client.delete(r.storageClasses, 'folders');
    await storage.storageClass({ parameters });
    await storage.claim('other');
    await storage.until(() => storage.events('ProvisioningFailed').length > 0, 'it is reported');
    assert.match(storage.events('ProvisioningFailed')[0]!, 'invalid parameter "csi.storage.k8s.io/pvc/name"');
    assert.is(storage.state.volumes.size, 1);
  }));

test.run();
