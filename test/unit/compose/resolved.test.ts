/** What `compose config` prints, and what a build gets. */
import * as assert from 'uvu/assert';
import { yamlText } from '../../../src/cli/compose/compose-text.ts';
import { test } from '../../support/uvu.ts';
import { converted } from './project-of.ts';

const file = `
services:
  web:
    build: {context: app, dockerfile: Prod, target: last, args: [A, UNSET], secrets: [token]}
    command: echo $$HOME $A
    env_file: .env
    restart: "no"
    ports: ["22:22", 80]
    secrets: [{source: token, mode: 0440}]
secrets: {token: {environment: TOKEN}}`;
const found = converted(file, { hasPlainValues: true, files: { '.env': "A='x$y'\nTOKEN=hidden" } });

test('the printed file gives the same objects without the variable files', () => {
  assert.equal(converted(yamlText(found.resolved), { environment: { TOKEN: 'hidden' } }).objects, found.objects);
});

test("a build gets the project's variables, and its secrets stay off the command line", () => {
  const { context, dockerfile, options, environment } = found.images[0]!.build!;
  assert.is(context, '/shop/app');
  assert.is(dockerfile, '/shop/app/Prod');
  assert.equal(options, [
    '--build-arg=A=x$y',
    '--label=com.docker.compose.project=shop',
    '--label=com.docker.compose.service=web',
    '--target=last',
    '--secret=id=token,env=BUILD_SECRET_0',
  ]);
  assert.equal(environment, { BUILD_SECRET_0: 'hidden' });
});

test.run();
