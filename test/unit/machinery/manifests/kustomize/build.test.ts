/** Mistakes in kustomizations. That the rest is as kubectl makes it: test/system/kubectl/kustomize.test.ts. */
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { errorMessage } from '../../../../../src/lib/errors.ts';
import { contentsBelow } from '../../../../../src/machinery/manifests/below.ts';
import { filesOf } from '../../../../../src/node/manifests/git/commit.ts';

const map = 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n';

function build(kustomization: string, others: Record<string, string> = {}): string {
  const contents = Object.entries({ 'app/kustomization.yaml': kustomization, 'app/a.yaml': map, ...others });
  try {
    const files = filesOf(new Map(contents.map(([path, text]) => [path, Buffer.from(text)])));
    return contentsBelow(files, 'app')
      .manifests.map(({ object, file, line }) => `${file}:${line} ${object.metadata.name}`)
      .join(', ');
  } catch (error) {
    return errorMessage(error);
  }
}

test('each object knows where it is written', () => {
  assert.is(build('namePrefix: my-\nresources: [a.yaml]\n'), 'app/a.yaml:1 my-a');
  assert.is(
    build('configMapGenerator:\n- name: b\n  literals: [c=d]\n  options: {disableNameSuffixHash: true}\n'),
    'app/kustomization.yaml:2 b',
  );
});

test('mistakes name the line, and what is not supported is no surprise', () => {
  const mistakes: [string, string][] = [
    [
      'resources: [a.yaml]\nhelmCharts: []\nopenapi: {}\n',
      '2: helmCharts and openapi are not supported: render the manifests with kubectl kustomize and use its output',
    ],
    ['resources: a.yaml\n', '1: resources must be a list'],
    [
      'resources:\n- a.yaml\n- https://example.com/b.yaml\n',
      '3: https://example.com/b.yaml is a remote reference: only files in the same repository are supported',
    ],
    ['resources: [../../b.yaml]\n', '1: ../../b.yaml is outside the repository'],
    ['resources:\n- a.yaml\n- b.yaml\n', '3: b.yaml does not exist'],
    ['resources: [../app]\n', ' cycle detected: this kustomization includes itself'],
    ['resources: [a.yaml]\npatches:\n- patch: "[{op: remove, path: /data}]"\n', '3: this patch needs a target'],
    ['resources: [a.yaml]\npatches:\n- target: {name: a}\n  patch: "[{op: remove, path: /data}]"\n', '3: '],
    [
      'resources: [a.yaml]\npatches:\n- patch: "{apiVersion: v1, kind: ConfigMap, metadata: {name: b}}"\n',
      '3: no object matches this patch',
    ],
    ['resources: [a.yaml]\nconfigMapGenerator: [{name: a}]\n', '2: ConfigMap a already exists'],
    ['secretGenerator: [{name: a, behavior: merge}]\n', '1: there is no Secret a to merge'],
  ];
  for (const [text, mistake] of mistakes) {
    const told = build(text);
    assert.ok(told.startsWith(`app/kustomization.yaml:${mistake}`), `${told}\nfor ${text}`);
  }
});

test.run();
