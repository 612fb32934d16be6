import { readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { nginx } from '../../../src/routing/ingress/dialects.ts';
import { test } from '../../support/uvu.ts';

test("the table of ingress-nginx's annotations has exactly those that the code reads", () => {
  const sections = readFileSync('docs/reference/behavior/ingress.md', 'utf8').split(/^## /m);
  const rows = sections.find((one) => one.startsWith('ingress-nginx annotations'))?.match(/^\|.*/gm) ?? [];
  const listed = [...rows.join().matchAll(/`([^`]+)`/g)].map(([, name]) => name);

  assert.equal(listed.sort(), Object.keys(nginx.readers).sort());
});

test.run();
