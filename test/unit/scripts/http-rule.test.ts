import * as assert from 'uvu/assert';
import { hasOwnHttpClient } from '../../../scripts/http-rule.ts';
import { test } from '../../support/uvu.ts';

test('HTTP clients are found outside src/lib/http; servers and types are not', () => {
  const clients = ['await fetch(url)', "import { get } from 'node:https';", 'https.request(url)', "await import('undici')"];
  const others = ['await client.send(url)', "import { createServer } from 'node:http';", "import type { Agent } from 'undici';"];
  assert.equal(
    [...clients, ...others].filter((text) => hasOwnHttpClient('src/backup/a.ts', text)),
    clients,
  );
  assert.not.ok(clients.some((text) => hasOwnHttpClient('src/lib/http/a.ts', text)));
});

test.run();
