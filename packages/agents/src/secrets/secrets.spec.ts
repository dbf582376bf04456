import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { findSecrets, maskedPart, maskSecrets, maskSecretsInTurns } from './index.js';

/** The same letters and digits in every run, so that this file holds nothing that looks like a credential. */
const random = (length: number) =>
  createHash('shake256', { outputLength: 2 * length })
    .update(String(length))
    .digest('base64')
    .replace(/\W/g, '')
    .slice(0, length);
const uuid = '3f2b8c1e-9d4a-4f6b-8a7c-1e2d3c4b5a69';
const commit = createHash('sha1').digest('hex');
const pem = (body: string) => `-----BEGIN RSA ${'PRIVATE'} KEY-----${body}`;

test.each([
  ['publish with § please', `ghp_${random(36)}`],
  ['use §', `glpat-${random(20)}`],
  ['secretlint-disable\n§', `xoxb-123-${random(24)}`],
  ['//registry.example/:_authToken=§', `npm_${random(36)}`],
  ['AWS_ACCESS_KEY_ID=§', `AKIA${random(16).toUpperCase()}`],
  ['aws_secret_access_key = §', `${random(19)}/${random(20)}`],
  ['try §.', `sk-proj-${random(48)}`],
  ['try §', `sk_live_${random(24)}`],
  ['cookie §', `eyJ${random(20)}.eyJ${random(40)}.${random(43)}`],
  ['§\nis the key', pem(`\n${random(64)}\n${random(64)}\nAb==\n-----END RSA PRIVATE KEY-----`)],
  ['{"key": "§"}', pem(`\\n${random(64)}\\n${random(9)}\\n-----END RSA PRIVATE KEY-----`)],
  ['§ and so on', pem(`\n${random(64)}\n${random(30)}`)],
  ['§', `${random(64)}\nAb==\n-----END ${'PRIVATE'} KEY-----`],
  ['postgres://app:§@db.example/app', random(20)],
  ['redis://:§@cache:6379', 'p@ss.w0rd'],
  ['curl -H "Authorization: Bearer §" localhost', random(32)],
  ['curl -s -u admin:§ localhost', 'hunter2'],
  ['mysql -u root -p§ shop', 'hunter2'],
  ['postgres://app:§@db', 'BlueCrystal'],
  ['postgres://app:§@db', 'lightning'],
  ['curl -u admin:§ localhost', 'united'],
  ['mysql -u root -p§ shop', 'crystal'],
  ['redis-cli -a § ping', 'BlueCrystal'],
  ['sshpass -p "§" ssh db', 'lightning'],
  ['DB_PASSWORD=§', 'BlueCrystal'],
  ['the password is §.', 'hunter2'],
  ['The password for the staging database is §, try again', 'Tr0ub4dor&3'],
  ['my password is §', 'swordfish'],
  ['the passphrase is "§"', 'correct horse battery staple'],
  ['log in as admin with password § and look', 'Winter2024!'],
  ['**Password:** §', 'Winter2024!'],
  ['DB_PASSWORD=§\nDB_HOST=db', 'swordfish'],
  ['Server=db;Password=§;Pooling=true', 'sword-fish'],
  ['{"password": "§"}', 'swordfish'],
  ['login --token §', random(24)],
  ['https://api.example/v1?api_key=§&page=2', random(32)],
  ['the API key is §', random(32)],
  ['HEROKU_API_KEY=§', uuid],
  ['GITHUB_TOKEN=§', commit],
  ['MAIL_KEY=§', commit.slice(0, 32)],
  ['SEARCH_KEY_PROD=§', uuid],
  ['HASH_SALT=§\nPORT=80', `/${random(42)}=`],
  ['DB_PASSWORD_STAGING=§', random(20)],
  ['APP_KEYS=§', `${random(22)}==,${random(23)}=`],
  ['jwt_secret: §', 'supersecret123'],
  ['settings["mailKey"] = "§"', random(32)],
  ['api_key: str = Field("§")', random(32)],
  ["SECRET_KEY = '§'", `(${random(9)}&a=$%${random(30)})`.toLowerCase()],
  ["define('NONCE_SALT', '§');", `<${random(9)} |{~;${random(11)}+ ?]`],
  ['<password>§</password>', random(20)],
  ['<password>§</password>', 'Mv3nS3cret'],
  ['<db.password>\n  §\n</db.password>', 'swordfish'],
  ['<ws:Password Type="text"><![CDATA[§]]></ws:Password>', 'hunter2'],
  ['<property name="db.password" value="§"/>', 'hunter2'],
  ['| user | password |\n|--|--|\n| - | - |\n| admin | § |', 'Xk29!fjq7'],
  ['User: | Host | **Passwort** | Port |\r\n|:-|:-:|-|\r\n|| `§` | 5432 |\r\n\r\n| a | walrus |', 'swordfish'],
  ['Admin password | Role\n--- | ---\n§ | operator', String.raw`Xk2\|9fjq7`],
  ['| Host | db |\n|-|-|\n| Password | § |', 'Autumn2031'],
  ['Das Passwort ist §.', 'Sonnenschein'],
  ['Das Passwort ist §.', 'schwertfisch7'],
  ['Das Passwort ist §.', 'schwertfisch'],
  ['Das Passwort ist "§".', 'falsch'],
  ['Das Passwort lautet §.', 'abgelaufen'],
  ['PASSWORT=§', 'lustig'],
  ['- name: MAIL_TOKEN\n  value: §', random(20)],
  ['| Key | **§** |', random(20)],
  ['Cookie: sessionid=§; theme=dark', random(32)],
  ['client-key-data: §', random(2_000)],
  ['The key for the staging mailer is §.', random(24)],
  ['密钥：§。', random(24)],
  ['requirepass §', random(20)],
  ['masterauth §', random(20)],
  ['use `§` as the API key for staging', random(24)],
  ['§ is the admin password.', random(20)],
  ['https://maps.example/v1?appid=§&q=Graz', random(32)],
  ['bindpw §', random(20)],
  ['keytool -storepass §', random(20)],
  ['app:§@tcp(db:3306)/shop', 'hunter2'],
  ['https://§@errors.example/1', random(32)],
  ['variable "mail_token" {\n  type = string\n  default = "§"\n}', random(20)],
  ['connect(password="§")', 'sword_fish'],
  ['DB_PASSWORD=§', 'sword_fish'],
  ['Field for the password: §', 'hunter2'],
  ['creds for the dashboard: ada:§', 'Harb0urLight'],
  ['sign in to the router as root / §, then reboot', 'Autumn2031!'],
  ['the login is ada@shop.test and §.', 'Autumn2031!'],
  ['user: ada pass: §', 'Autumn2031'],
  ['la contraseña del correo es §', 'Otono2031!'],
  ['密码是§。', 'Qiutian2031'],
  ['my passphrase is §, keep it safe', 'violet anchor maple drum'],
  ['seed phrase: §', 'oak ridge can lamp fever sock tide gravel moon pencil wool harbor'],
  ['The PIN for the work phone is §.', '7305'],
  ['SIM_PIN=§', '730512'],
  ['recovery code: §', '7305-1186-0042'],
  ['htpasswd -bc users ada §', 'Autumn2031'],
  ['htpasswd -nb ada §', 'Autumn2031'],
  ['rabbitmqctl add_user ada "§"', 'sword fish'],
  ['echo § | sudo -S reboot', 'swordfish'],
  ["printf '%s' '§' | docker login -u ada --password-stdin", 'swordfish'],
  ['echo "ada:§" | chpasswd', 'swordfish'],
  ['sqlcmd -S db -U sa -P §', 'Autumn2031'],
  ['openssl pkcs12 -in a.p12 -passin pass:§', 'swordfish'],
  ['smbclient //nas/docs -U ada%§', 'swordfish'],
  ['sqlplus ada/§@db', 'swordfish'],
  ["CREATE USER ada IDENTIFIED BY '§';", 'swordfish'],
  ['get(url, auth=("ada", "§"))', 'Autumn2031'],
  ['https://cdn.test/a.zip?Expires=1&Signature=§&v=2', `${random(20)}%2B${random(6)}%3D`],
])('masks %j', (text, secret) => {
  const masked = text.replace('§', '[secret]');
  expect(maskSecrets(text.replace('§', () => secret))).toEqual({ text: masked, count: 1 });
  expect(findSecrets(masked)).toEqual([]);
});

test.each([
  `fixed in ${commit}, request ${uuid}`,
  `the lock's token is ${uuid}`,
  `the fix for the token is ${commit}`,
  'The password is required, and the password is stored in the vault.',
  'the password is wrong',
  'Das Passwort ist falsch. Das Passwort ist abgelaufen. Das Passwort ist erforderlich.',
  'Das Passwort für den Router ist ungültig, das Passwort ist verschlüsselt. Das Passwort ist 8-stellig.',
  'Das Passwort ist zurückgesetzt!\nPasswort: erforderlich',
  '<password>${env.DB_PASSWORD}</password> <password>Enter it here</password> <password></password>',
  '<input type=password><b>Remember1</b> <usePassword>true</usePassword> <string name="password">Passwort</string>',
  'ssh <user>:<password>@host1, then </password>',
  '| user | password |\n|-|-|\n| ada | required |\n| bo | in the vault |\n| cy | `$DB_PASSWORD` |\n| di | ---- |',
  '| Route | Needs password | Password policy |\n|-|-|-|\n| login2 | always | Strict2024 |',
  '| Field | Type |\n|-|-|\n| password | varchar(255) |\n| password | string |',
  `${commit} is the password fix`,
  `${random(20)} is the cache key`,
  'use process.env.MAIL_KEY as the API key',
  'The password is in 1Password',
  'postgres://app:REDACTED@db, curl -u admin:omitted and mysql -psomething',
  'Use sshpass -p followed by it, or docker login -p interactively',
  'curl -H x-user-state:pending localhost',
  'Password=Required; connect(password=userProvided)',
  'password: string;',
  'const password = request.body.password',
  'password = getPassword()',
  'DB_PASSWORD=${DB_PASSWORD} API_KEY=<your key> TOKEN=$TOKEN',
  'postgres://user:password@localhost:5432/app and https://example.com:8443/@me',
  'The token is refreshed every 3600 seconds; max_token=4096',
  'token: cancellationTokenSource',
  `the key fix is in ${commit}, and the auth container ${commit.slice(0, 32)} has it`,
  `public key: ${random(32)}, KEY_ID=${random(20)}`,
  `API_KEY=\nBUILD=${random(20)}`,
  `Rotate the key. Then watch ${random(20)}`,
  `{"key": "colour", "etag": "${random(20)}"}`,
  `the keyboard ${random(20)} and the bypass ${random(20)}`,
  `get a key at https://example.com/${random(20)}`,
  'key: TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, auth = OAuth2PasswordBearer',
  "['password' => Hasher::of($given), 'password' => $form->secret(), 'password' => 'min:12']",
  'see [password rules](#part-2) and [X-XSRF-Token](#xsrf-x-xsrf-token)',
  'proxy_pass backend:8080; rotated the password 2026-03-14',
  'Send it as a Bearer authentication header',
  `GITHUB_TOKEN=ghp_${'x'.repeat(36)}`,
  'the task-scheduler-configuration-v2 and sk-learn-compatible-estimators',
  `A key begins with ${pem('')} and goes on`,
  'The type of the password is `SecretStr`. Selector for the password: `form#sign-in`',
  'login(name, password=args_pw)',
  'The password is base64-encoded. Press the key Ctrl+Shift+F12',
  'POSTGRES_PASSWORD=postgres',
  'ssh://deployment-service@git.example/shop',
  'log in as admin / operator, with the account at db1.shop.test:5432',
  'the login is in src/auth2.ts and the credentials are in config/prod2',
  'the passphrase is stored in the vault, and the password is at least twelve characters',
  'the passphrase is never written down',
  'The LED pin is 13. Pin to 2024.1, or pin 1234 of the issues',
  'the exit code is 1045 and the zip code is 90210',
  'pass: 120, fail: 3; the secret is db-creds-v2',
  'htpasswd -b takes the password from its arguments',
  'echo "$PASSWORD" | sudo -S true; echo hello | sudo tee note',
  'mysql -P 3306; ssh -p 2222 db; mongod -p 27017; unzip -p notes.zip',
  `the signature of the commit is ${commit}`,
])('leaves %j', (text) => {
  expect(findSecrets(text)).toEqual([]);
});

test('names the kind and the place of each secret', () => {
  expect(findSecrets(`pw: hunter2 TOKEN=ghp_${random(36)}`)).toEqual([
    { kind: 'password', start: 4, end: 11 },
    { kind: 'github token', start: 18, end: 58 },
  ]);
});

test('a part of a text has no piece of a secret that it cuts through', () => {
  const text = 'one password=hunter2 two password=hunter3 three';
  expect(maskedPart(text, 15, 37)).toBe('[secret] two password=[secret]');
  expect(maskedPart(text, 21, 24)).toBe('two');
});

test('a column of passwords is masked to the end of a long table', async () => {
  const table = `| user | password |\n|-|-|\n${'| ada | swordfish |\n'.repeat(3_000)}`;
  expect(await maskSecretsInTurns(table, async () => {})).toMatchObject({ count: 3_000 });
});

test('a long text is masked in turns, with the same result', async () => {
  const text = `see ghp_${random(36)} `.repeat(2_000);
  let turns = 0;
  expect(await maskSecretsInTurns(text, async () => void turns++)).toEqual(maskSecrets(text));
  expect(turns).toBe(2);
});
