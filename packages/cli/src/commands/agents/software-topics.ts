/**
 * Each line has words of one narrow topic of software, so that a task about "k8s" finds a fact about Helm. A word may be in
 * several lines. `+` joins words that count only side by side.
 */
const table = `
  deploy redeploy ship rollout roll+out go+live
  release publish ship semver hotfix bump
  changelog changeset release+notes
  rollback roll+back revert undo downgrade
  production prod
  staging preprod uat
  upgrade bump pinned dependabot renovate outdated latest+version newest
  dependency deps library lib package third+party
  install npm pnpm yarn bun lockfile dependency
  pip poetry uv conda virtualenv venv pyproject requirements+txt
  cargo crate rust rustc msrv toolchain
  gradle maven mvn pom jar
  java jvm jdk kotlin
  bundler webpack vite rollup esbuild bundle
  compile compiler gcc clang cmake linker
  pr prs pull+request mr merge+request
  merge rebase squash cherry+pick
  ci github+actions workflow jenkins circleci buildkite pipeline
  lint linter eslint ruff clippy rubocop golangci flake8 biome
  formatter prettier gofmt fmt rustfmt reformat indentation
  typecheck mypy pyright tsc type+error type+annotation type+hint
  unit+test pytest jest vitest rspec junit spec coverage
  e2e end+to+end playwright cypress selenium detox capybara browser+test
  flaky flake intermittent sporadic randomly sometimes occasionally
  mock stub fake msw vcr cassette
  fixture factory seed test+data sample+data
  snapshot golden screenshot visual+regression
  benchmark bench profiler measure load+test
  slow performance perf faster speed latency sluggish optimize laggy take+forever
  memory oom ram heap oomkilled leak
  crash panic segfault sigsegv hardfault
  hang stuck freeze deadlock stall unresponsive
  timeout timed+out deadline 504
  race concurrent parallel thread mutex lock goroutine
  retry backoff idempotent redeliver resend
  duplicate dedupe deduplicate idempotent twice
  rate+limit throttle 429 quota
  downtime outage incident postmortem 502 503 unavailable
  database db postgres postgresql psql mysql mariadb sqlite rds mongodb
  query sql queryset orm
  migration alembic flyway liquibase prisma schema column alter+table
  column field attribute property
  backfill bulk batch mass
  backup dump restore
  delete erase purge wipe destroy
  retention archive expire ttl
  cache redis memcached invalidate stale
  cdn cloudfront cloudflare fastly edge+cache
  search elasticsearch opensearch algolia meilisearch solr reindex
  pagination paginate paging cursor offset page+size
  queue worker job celery sidekiq bullmq sqs rabbitmq background+task async
  kafka topic consumer producer broker
  cron cronjob schedule nightly daily hourly weekly periodic every+night
  airflow dag dagster etl pipeline
  warehouse bigquery snowflake redshift dbt
  dataframe pandas polars parquet spark
  csv excel xlsx spreadsheet export
  pdf printable printout
  api endpoint route
  openapi swagger codegen regenerate
  grpc protobuf proto rpc
  graphql resolver mutation apollo
  webhook callback
  websocket socket sse realtime
  disconnect reconnect connection
  http fetch axios curl
  cors cross+origin preflight
  csp content+security inline+script
  proxy nginx ingress gateway load+balancer alb envoy
  dns domain subdomain cname hostname
  tls ssl https certificate cert
  vpc subnet nat firewall security+group egress
  ssh bastion vpn tunnel
  docker dockerfile container base+image compose
  kubernetes k8s kubectl helm pod eks gke argocd cluster
  scale autoscale replica hpa
  terraform tf pulumi cloudformation cdk infrastructure infra
  lambda serverless cold+start
  s3 bucket gcs blob minio
  upload attachment attach multipart
  disk storage volume
  region residency eu europe
  healthz health+check healthcheck liveness readiness probe
  arm arm64 aarch64 graviton amd64 x86 apple+silicon
  mac macos macbook darwin osx
  windows powershell wsl exe msvc
  linux ubuntu debian alpine glibc musl
  shell bash zsh sh posix
  terminal tty stdout stderr console
  directory folder dir subdirectory subfolder cwd
  config configuration preferences
  env environment dotenv
  feature+flag toggle launchdarkly experiment kill+switch
  log logger printf println
  metric prometheus datadog statsd grafana monitoring histogram
  dashboard grafana panel chart graph looker metabase
  alert pagerduty oncall on+call alarm opsgenie
  sentry crashlytics bugsnag stack+trace exception crash+report
  tracing span opentelemetry otel jaeger
  analytics telemetry tracking posthog amplitude mixpanel
  auth authentication login logout signin sign+in logged+in logged+out sso saml oauth oidc okta auth0 keycloak
  jwt token cookie bearer 401
  signup sign+up register registration onboarding
  permission role rbac authorization iam admin 403 forbidden access
  secret credential password api+key vault
  encrypt decrypt cipher crypto kms
  security vulnerability cve exploit xss csrf injection
  sanitize escape xss innerhtml
  privacy pii phi gdpr hipaa personal+data anonymize redact consent
  licence license gpl agpl copyright
  tenant multitenant organization org
  email mail mailer smtp sendgrid mailgun postmark ses inbox newsletter
  sms twilio text+message phone+number
  notification notify reminder apns fcm
  payment stripe paypal adyen charge refund credit+card
  billing invoice subscription paywall purchase premium
  price money amount cents discount fee coupon
  currency eur euro usd dollar gbp jpy yen chf
  rounding decimal float precision
  tax vat gst
  revenue sales mrr finance
  cost expensive cheap budget spend bill
  cart basket checkout
  inventory stock sku
  timezone time+zone tz utc dst daylight midnight local+time
  date timestamp datetime clock
  translation i18n l10n locale language german french spanish japanese italian portuguese dutch chinese
  wording label string text typo
  rtl arabic hebrew
  encoding utf unicode ascii latin charset umlaut accent garbled emoji
  serialize deserialize marshal unmarshal serde
  validation zod pydantic
  accessibility a11y aria screen+reader voiceover talkback wcag contrast
  css stylesheet tailwind scss sass style
  color colour theme palette dark+mode blue green grey gray yellow orange purple
  layout margin padding spacing flexbox
  font typography typeface
  icon svg logo favicon
  image photo picture avatar thumbnail png jpeg jpg webp
  video ffmpeg transcode mp4 playback
  audio sound music sfx
  animation animate motion fade easing
  modal dialog popup overlay popover
  toast snackbar banner
  dropdown picker combobox
  ui frontend component widget
  redux zustand pinia mobx state+management
  ssr hydration server+component prerender
  seo sitemap robots canonical crawler meta+tag
  url link slug redirect deeplink
  browser safari chrome firefox webkit wasm
  keyboard shortcut hotkey keybinding key+binding
  ios iphone ipad xcode cocoapods testflight apple app+store
  android apk aab play+store samsung
  mobile phone tablet device
  simulator emulator
  signing notarize codesign keystore provisioning
  offline sync connectivity airplane
  gps geolocation geocode coordinates latitude longitude
  distance metre km kilometre miles
  bluetooth ble pairing
  battery power sleep
  firmware bootloader flash ota
  interrupt isr irq
  uart serial baud
  gpu cuda vram nvidia
  training retrain finetune fine+tune epoch hyperparameter
  evaluation eval accuracy holdout test+set validation+set
  llm openai gpt anthropic
  notebook jupyter ipynb
  random rng seed deterministic reproducible shuffle
  shader glsl wgsl hlsl
  texture sprite mesh asset
  fps frame+rate framerate stutter jitter jank
  multiplayer netcode desync
  allocate malloc heap
  docs documentation readme docstring wiki
  ticket jira backlog
  deprecated legacy obsolete sunset
  breaking+change backward compatibility
  plugin extension addon
  id uuid ulid identifier primary+key
  transaction atomic isolation
  connection+pool pgbouncer too+many+connections
  read+replica replication replica+lag
  n+1 eager+load preload prefetch
  null nil undefined nan nullable
  regex regexp regular+expression
  compress gzip zip brotli zstd
  bundle+size lazy+load code+splitting tree+shaking lighthouse
  service+worker pwa offline
  localstorage indexeddb asyncstorage persist
  responsive breakpoint viewport small+screen
  scroll virtualize long+list
  navigation router navigate back+button
  spinner skeleton progress+bar loading+state
  design+system storybook figma
  cms contentful strapi wordpress blog
  crm salesforce hubspot
  shipping carrier parcel fedex dhl delivery
  postcode postal zip+code
  mfa 2fa totp otp two+factor
  captcha recaptcha spam bot
  bcrypt argon2 password+hash
  audit compliance soc2 pci
  node nodejs nvm
  esm commonjs cjs
  javascript js typescript tsx jsx
  python py
  ruby gem gemfile
  dotnet nuget csproj
  localhost locally dev+server laptop my+machine
  port eaddrinuse econnrefused connection+refused
  crlf line+ending newline
  lfs large+file
  sigterm sigint shutdown graceful ctrl+c
  reboot restart watchdog
  eeprom nvs flash
  i2c spi sensor
  gpio pinout
  physics collision collider rigidbody
  gamepad joystick
  weekend friday saturday sunday
`;

/** Only inflections go, because stems confuse "authorization" with "author". */
const bare = (word: string): string =>
  word
    .replace(/ie[sd]$/, 'y')
    .replace(/(?<=..[^s])s$/, '')
    .replace(/(?<=...)(?:ing|ed|ment)$/, '')
    .replace(/(?<=...)(?<!them)e$/, '')
    .replace(/(?<=..)(.)\1$/, '$1');

const phraseWordsMax = 3;
const entries = new Map<string, { readonly word: string; readonly topics: number[] }>();
for (const [topic, line] of table.trim().split('\n').entries())
  for (const parts of line
    .trim()
    .split(' ')
    .map((each) => each.split('+'))) {
    const key = parts.map(bare).join(' ');
    entries.set(key, { word: parts.join(' '), topics: [...(entries.get(key)?.topics ?? []), topic] });
  }
const firstWords: ReadonlySet<string> = new Set([...entries.keys()].map((key) => key.split(' ')[0]!));

/** By the number of a topic, those of its words that a text has, as the table spells them. */
export type Topics = ReadonlyMap<number, ReadonlySet<string>>;

export function topicsIn(text: string): Topics {
  const found = new Map<number, Set<string>>();
  // "GraphQL" is one word, and "AccessDenied" two.
  const parts =
    text
      .match(/\b[A-Z]?[a-z]+[A-Z]\w*/g)
      ?.join(' ')
      .replace(/(?<=[a-z])(?=[A-Z])/g, ' ') ?? '';
  const words = `${text} ${parts}`
    .toLowerCase()
    .split(/[^a-z\d\u00df-\u024f]+/)
    .map(bare);
  for (const [at, word] of words.entries())
    for (let length = 1; length <= phraseWordsMax && firstWords.has(word); length++) {
      const entry = entries.get(words.slice(at, at + length).join(' '));
      for (const topic of entry?.topics ?? [])
        found.set(topic, (found.get(topic) ?? new Set<string>()).add(entry!.word));
    }
  return found;
}
