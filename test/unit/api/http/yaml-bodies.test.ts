/** Large YAML is read and written in the parser thread. */
import * as assert from 'uvu/assert';
import { readYaml } from '../../../../src/machinery/bodies/yaml-text.ts';
import { suite } from '../../../support/uvu.ts';
import { repeated } from '../../input-growth/reader.ts';
import { at, patch, yaml } from '../bad-input/case.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

const test = suite<{ it: ListeningApi }>('YAML bodies');
test.before(async (context) => {
  context.it = await listeningApi();
});
test.after(async ({ it }) => it.close());

const head = 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n';

test('other requests are served while a body with 18,000 aliases is read', async ({ it }) => {
  const { path, ...request } = yaml(
    `${at.configMaps}?dryRun=All`,
    `${head}x:\n${repeated(9_000, (i) => `- &a${i} [x]\n- &b${i} [*a${i}]\n- *b${i}\n`)}`,
  );
  let isDone = false;
  const created = it.request(path, request).finally(() => {
    isDone = true;
  });

  let served = 0;
  while (!isDone) if ((await it.request('/version')).code === 200) served++;
  // Its list is longer than a ConfigMap may have, which shows only once it is read.
  assert.is((await created).code, 413);
  assert.ok(served > 10, `${served} requests`);
});

test('a large configuration is applied and served as YAML, with its warnings and errors', async ({ it }) => {
  const data = `data:\n${repeated(1_000, (i) => `  key${i}: "yes"\n`)}`;
  const apply = (text: string) => {
    const { path, ...request } = patch(`${at.configMaps}/a?fieldManager=test`, 'apply', text);
    return it.request(path, { ...request, headers: { ...request.headers, accept: 'application/yaml' } });
  };

  const applied = await apply(`${head}${data}  key0: last\n`);
  const object = readYaml(applied.text).value as { data: Record<string, string> };
  assert.equal([applied.code, object.data.key0, object.data.key999], [201, 'last', 'yes']);
  assert.match(String(applied.headers.warning), 'line 1005');
  assert.is((await apply(`${head}${data}  - x\n`)).code, 400);
});

test.run();
