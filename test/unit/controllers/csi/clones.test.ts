/** A clone gets only the data of a volume that is bound to its source. */
import * as assert from 'uvu/assert';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { bindCompleted } from '../../../../src/machinery/volumes/binding.ts';
import { test } from '../../../support/uvu.ts';
import { namespace, withStorage } from '../csi-storage.ts';

const cloneOf = (name: string) => ({ dataSource: { kind: 'PersistentVolumeClaim', name } });

for (const annotations of [undefined, { [bindCompleted]: 'yes' }]) {
  test(`a PVC that only names the volume of another is no data source${annotations ? ', although it claims to be bound' : ''}`, () =>
    withStorage(async (storage) => {
      await storage.addDriver('one');
      await storage.storageClass();
      await storage.claim('db');
      await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');

      const { spec } = storage.found('db')!;
      await storage.client.create(r.persistentVolumeClaims, { metadata: { name: 'naming', annotations }, spec }, { namespace });
      await storage.claim('stolen', '1Gi', cloneOf('naming'));
      const hasEnded = () => storage.events('ProvisioningFailed').length > 0 || storage.found('stolen')?.spec?.volumeName;
      await storage.until(hasEnded, 'the provisioner has decided');
      assert.is(storage.log('CreateVolume'), 1);

      await storage.claim('copy', '1Gi', cloneOf('db'));
      await storage.until(() => storage.found('copy')?.status?.phase === 'Bound', 'the bound PVC is cloned');
    }));
}

test.run();
