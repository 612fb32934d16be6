/** Work on stored objects whose cost could be the product of two of their sizes. */
import { podPreset } from '../../../../src/api/admission/pods/pod-preset.ts';
import { runtimeClass } from '../../../../src/api/admission/pods/runtime-class.ts';
import type { AdmissionPlugin } from '../../../../src/api/admission/types.ts';
import { goShape } from '../../../../src/machinery/values/go-format.ts';
import { StatusError } from '../../../../src/machinery/values/status.ts';
import { applyPlugins, type KongView, noKong } from '../../../../src/routing/kong/view.ts';
import { draftFor } from '../../../../src/routing/route-options.ts';
import type { Growth, Reader } from '../reader.ts';

const isRefusal = (error: unknown) => error instanceof StatusError;
const times = <T>(count: number, make: (name: string) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(`a${index}`));
const references = <Input>(name: string, size: number, input: (n: number) => Input, more = {}): Growth<Input> => ({
  dimension: 'references',
  name,
  size,
  input,
  ...more,
});

const shapes: Reader = {
  name: 'values in messages',
  read: goShape,
  isRefusal,
  growths: [
    {
      dimension: 'depth',
      name: 'around a long string',
      size: 49,
      input: (n) => times(n, String).reduce<unknown>((inner) => [inner, 1], 'a'.repeat(6_000 * n)),
      sizeAtLimit: 490,
    },
  ],
};

type Admission = [plugin: AdmissionPlugin, podSpec: object, stored: object[]];

function admit([plugin, podSpec, stored]: Admission): unknown {
  const records = stored.map((object, index) => ({
    key: `k${index}`,
    modRevision: 1,
    value: Buffer.from(JSON.stringify(object)),
  }));
  const store = { list: () => ({ records }), get: () => records[0] };
  const object = { metadata: { name: 'a' }, spec: { containers: [{ name: 'a' }], ...podSpec } };
  const target = { name: 'a', resolved: { kind: { group: '', plural: 'pods' } } };
  return plugin.mutate?.({ object, target, warnings: [] } as never, { store } as never);
}

const variables = (count: number, prefix: string) => times(count, (name) => ({ name: prefix + name }));
const preset = (name: string, env: object[]) => ({ metadata: { name }, spec: { env } });

const admission: Reader<Admission> = {
  name: 'merges in admission',
  read: admit,
  isRefusal,
  growths: [
    references(
      'variables of a pod and a preset',
      600,
      (n): Admission => [podPreset, { containers: [{ env: variables(n, 'b') }] }, [preset('a', variables(n, 'c'))]],
      { sizeAtLimit: 19_000 },
    ),
    references('presets', 300, (n): Admission => [podPreset, {}, times(n, (name) => preset(name, [{ name }]))]),
    references(
      'containers and variables',
      1_000,
      (n): Admission => [podPreset, { containers: variables(n, 'b') }, [preset('a', variables(n, 'c'))]],
      { mayBeRefused: true },
    ),
    references(
      'tolerations',
      600,
      (n): Admission => [
        runtimeClass,
        { runtimeClassName: 'a', tolerations: times(n, (key) => ({ key })) },
        [{ metadata: { name: 'a' }, scheduling: { tolerations: times(n, (value) => ({ value })) } }],
      ],
      { sizeAtLimit: 19_000 },
    ),
  ],
};

const kong: Reader<KongView> = {
  name: 'Kong plugins',
  read(stored) {
    const view = { ...stored };
    for (const { metadata } of view.plugins) applyPlugins({ ...draftFor('a'), plugins: [[metadata.name]] }, 'a', view);
  },
  isRefusal,
  growths: [
    references('Ingresses, consumers and plugins', 300, (n) => {
      const metadataOf = (name: string) => ({ name, namespace: 'a', annotations: { 'konghq.com/plugins': name } });
      const plugins = times(n, (name) => ({ metadata: metadataOf(name), plugin: 'zipkin' }));
      return { ...noKong, plugins, consumers: times(n, (name) => ({ metadata: metadataOf(name) })) } as unknown as KongView;
    }),
  ],
};

export const readers = [shapes, admission, kong];
