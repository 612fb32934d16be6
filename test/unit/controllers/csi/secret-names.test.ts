import * as assert from 'uvu/assert';
import { settingsOf } from '../../../../src/controllers/csi/provisioner/plan.ts';
import { test } from '../../../support/uvu.ts';

test("a PVC's annotation that is no Secret's name is refused before the driver creates a volume", () => {
  const parameters = {
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the syntax of StorageClass parameters
    'csi.storage.k8s.io/node-publish-secret-name': "${pvc.annotations['key']}",
    'csi.storage.k8s.io/node-publish-secret-namespace': 'keys',
  };
  const secretOf = (key: string) =>
    settingsOf({ parameters } as never, { metadata: { annotations: { key } } } as never).nodePublish;

  assert.equal(secretOf('shop.v1'), { name: 'shop.v1', namespace: 'keys' });
  for (const key of ['../other/key', 'Shop', 'a\nb']) assert.throws(() => secretOf(key), /is not a valid Secret name/, key);
});

test.run();
