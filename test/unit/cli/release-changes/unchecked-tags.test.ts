import * as assert from 'uvu/assert';
import { surveyOf } from '../../../../src/cli/release-changes/survey.ts';
import { withUncheckedTags } from '../../../../src/cli/release-changes/unchecked-tags.ts';
import { findingAnnotation } from '../../../../src/machinery/diagnosis/findings.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';

test('the check names the pods of workloads that have got a stored image although they check their tags', async () => {
  const client = await testClient();
  const owners = [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web', uid: 'set', controller: true }];
  const pods = {
    unchecked: ['Always', owners, 'tag-unchecked'],
    checked: ['Always', owners, 'pull-progress'],
    content: ['IfNotPresent', owners, 'tag-unchecked'],
    bare: ['Always', [], 'tag-unchecked'],
  };
  for (const [name, [imagePullPolicy, ownerReferences, type]] of Object.entries(pods)) {
    const metadata = { name, namespace: 'default' };
    const spec = { containers: [{ name: 'c', image: 'c', imagePullPolicy }] };
    await client.put(r.pods, { metadata: { ...metadata, ownerReferences }, spec } as never);

    const { uid } = (await client.get(r.pods, name, { namespace: 'default' })).metadata;
    const annotations = { [findingAnnotation]: JSON.stringify({ type }) };
    await client.put(r.events, { metadata: { ...metadata, annotations }, involvedObject: { ...metadata, uid } } as never);
  }

  assert.equal(await withUncheckedTags(surveyOf(client)), ['Pod default/unchecked']);
});

test.run();
