/**
 * Generated projects must convert to what the real Docker Compose reads in them. COMPOSE_SEED=S and COMPOSE_SEEDS=N choose other
 * seeds.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { seededRandom } from '../../../src/lib/random.ts';
import { condaPrograms } from '../../support/conda.ts';
import { isLongForm } from '../../support/long-form.ts';
import { test } from '../../support/uvu.ts';
import { compare } from './oracle.ts';
import { randomProject } from './random-projects.ts';

const first = Number(process.env.COMPOSE_SEED ?? 1);
const count = Number(process.env.COMPOSE_SEEDS ?? (isLongForm ? 150 : 50));

/** These can always be converted, so a note does not excuse a difference. */
const exact = /^(name|services|unset variables)$|\.(environment|image|user|restart|sysctls)$/;

test('no generated project differs silently from docker-compose config', async () => {
  const program = join(await condaPrograms('docker-compose=5.5.1'), 'docker-compose');
  const root = mkdtempSync(join(tmpdir(), 'kontiki-compose-'));
  const directory = join(root, 'my-project');
  const problems: string[] = [];
  let read = 0;
  try {
    for (let seed = first; seed < first + count; seed++) {
      const { files, environment } = randomProject(seededRandom(seed));
      rmSync(directory, { recursive: true, force: true });
      mkdirSync(join(directory, 'sub'), { recursive: true });
      for (const [path, content] of Object.entries(files)) writeFileSync(join(directory, path), content);
      const result = compare(program, directory, [], environment);
      if (result.outcome === 'refused') problems.push(`seed ${seed}: only we refuse it: ${result.why}`);
      if (result.outcome !== 'read') continue;
      read++;
      const isKeptDate = (of: string) => result.converted.notes.some((note) => note.of.startsWith(`${of}.`));
      for (const { of, docker, ours, isNoted } of result.differences) {
        const isDate = JSON.stringify(docker)?.includes('+0000 UTC') && isKeptDate(of);
        if (!isNoted || (exact.test(of) && !isDate))
          problems.push(`seed ${seed}: ${of}: ${JSON.stringify(docker)} in Compose, ${JSON.stringify(ours)} here`);
      }
    }
  } finally {
    rmSync(root, { recursive: true });
  }
  assert.is(problems.length, 0, problems.slice(0, 20).join('\n'));
  assert.ok(read >= count * 0.7, `Compose accepts only ${read} of ${count} projects`);
});

test.run();
