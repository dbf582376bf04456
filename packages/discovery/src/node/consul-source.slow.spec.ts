import { describe, expect, test } from 'vitest';
import { selfSigned } from '../../test/certificate.js';
import { healthEntry } from '../../test/consul-fixtures.js';
import { forever, ScriptedServer, sendJson } from '../../test/scripted-server.js';
import { consulSource } from './consul-source.js';

// This test does not use Consul: a scripted server sends the documented answers.

const token = 'b1gs33cr3t-7c5e-4b7a';

describe('a look-up', () => {
  test('uses TLS if a certificate authority is configured, and sends its token only then', async (context) => {
    using certificate = selfSigned();
    if (certificate === undefined) return context.skip('openssl is not installed');
    await using server = await ScriptedServer.start(
      (_, response) => sendJson(response, [healthEntry('10.1.10.12', '', 7946)]),
      certificate,
    );
    expect(
      (await consulSource({ address: server.address, token, tls: { ca: certificate.cert } }).lookUp(forever)).endpoints,
    ).toEqual(['10.1.10.12:7946']);
    await expect(
      consulSource({ address: server.address, token, scheme: 'https' }).lookUp(forever),
    ).rejects.toMatchObject({ hint: expect.stringContaining('certificate authority') });
    expect(server.asked).toHaveLength(1);
  });
});
