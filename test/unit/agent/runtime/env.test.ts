import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { FieldValues } from '../../../../src/agent/pod-facts/pod-fields.ts';
import { containerCommand } from '../../../../src/agent/runtime/command.ts';
import { containerEnvironment } from '../../../../src/agent/runtime/env.ts';
import { executable } from '../../../../src/agent/runtime/executable.ts';
import { argumentsFor, hasRawText, withStarter } from '../../../../src/agent/runtime/raw-text.ts';
import type { OciSpec } from '../../../../src/agent/runtime/spec.ts';
import type { ConfigMap, Container, Pod, Secret } from '../../../../src/machinery/kinds/types.ts';
import { test } from '../../../support/uvu.ts';

const bytes = Buffer.from([0xff, 0xfe, 0x5b, 0x25, 0xc3, 0xbc, 0xfc]);

function variablesOf(container: Partial<Container>, data: Record<string, Buffer> = {}) {
  const base64 = Object.fromEntries(Object.entries(data).map(([key, value]) => [key, value.toString('base64')]));
  return containerEnvironment({
    pod: { metadata: { name: 'p', namespace: 'home' } } as Pod,
    container: { name: 'c', ...container },
    imageEnv: [],
    hostname: 'p',
    sources: {
      secret: () => ({ data: base64 }) as unknown as Secret,
      configMap: () => ({ data: { text: 'a\0b' }, binaryData: base64 }) as unknown as ConfigMap,
    },
    values: {} as FieldValues,
    file: () => undefined,
    links: new Map(),
  }).variables;
}

test('variables that double each other are refused before they fill the memory', () => {
  const doubling = (count: number) => [
    { name: 'V0', value: 'x' },
    ...Array.from({ length: count }, (_, i) => ({ name: `V${i + 1}`, value: `$(V${i})$(V${i})` })),
  ];
  const variables = variablesOf({ env: doubling(17) });
  assert.is(variables.get('V17')!.length, 1 << 17);

  const isRefusal = ({ code }: { code?: string }) => code === 'ContainerConfig';
  assert.throws(() => variablesOf({ env: doubling(40) }), isRefusal);
  assert.throws(
    () => containerCommand({ command: Array(100).fill('$(V17)') }, { entrypoint: [], cmd: [] } as never, variables),
    isRefusal,
  );
});

test('bytes that are no text reach the program, in variables and in arguments that name them', () => {
  const variables = variablesOf(
    {
      env: [
        { name: 'K', valueFrom: { secretKeyRef: { name: 's', key: 'k' } } },
        { name: 'TWICE', value: '$(K)$(K)' },
      ],
    },
    { k: bytes },
  );
  const command = ['sh', '-c', 'printf "%s" "$K" "$TWICE" "$0"', '$(K)'];
  const args = containerCommand({ command }, { entrypoint: [], cmd: [] } as never, variables);
  const process_ = { args, env: [...variables].map(([name, value]) => `${name}=${value}`) };
  const spec = { process: process_, mounts: [] } as unknown as OciSpec;
  assert.ok(hasRawText(spec));
  const dir = mkdtempSync(join(tmpdir(), 'ktk-start-'));
  const file = join(dir, 'start');
  writeFileSync(file, executable('start'), { mode: 0o700 });
  const begun = withStarter(spec, file);
  const begin = ([, ...rest]: string[]) => {
    const env = Object.fromEntries(begun.process.env.map((line) => line.split(/=(.*)/s) as [string, string]));
    return spawnSync(file, rest, { env });
  };
  assert.equal(JSON.parse(JSON.stringify(begun)), begun);
  assert.equal(begin(begun.process.args).stdout, Buffer.concat([bytes, bytes, bytes, bytes]));
  const further = argumentsFor(begun.process, ['sh', '-c', 'printf "%s" "$K" ""']);
  assert.equal(begin(further).stdout, bytes);
  const missing = begin(argumentsFor(begun.process, ['none']));
  assert.equal([missing.status, String(missing.stderr)], [127, "failed to execute the container's command\n"]);
  rmSync(dir, { recursive: true });
});

test('a NUL is refused with the name of its key, wherever the value comes from', () => {
  const data = { k: Buffer.from('a\0b') };
  const refused = (container: Partial<Container>, whose: string) =>
    assert.throws(() => variablesOf(container, data), new RegExp(`${whose} contains a NUL byte`));
  refused({ envFrom: [{ secretRef: { name: 's' } }] }, 'key k of Secret home/s');
  refused({ env: [{ name: 'K', valueFrom: { secretKeyRef: { name: 's', key: 'k' } } }] }, 'key k of Secret home/s');
  refused({ envFrom: [{ configMapRef: { name: 'm' } }] }, 'key text of ConfigMap home/m');
  refused({ env: [{ name: 'K', value: 'a\0b' }] }, 'variable K');
  assert.throws(
    () => containerCommand({ command: ['a\0b'] }, { entrypoint: [] } as never, new Map()),
    /the command contains a NUL byte/,
  );
});

test("a ConfigMap's binaryData are no variables", () => {
  const from = { configMapKeyRef: { name: 'm', key: 'k' } };
  const get = () => variablesOf({ env: [{ name: 'K', valueFrom: from }] }, { k: bytes });
  assert.throws(get, /couldn't find key k in ConfigMap home\/m/);
});

test.run();
