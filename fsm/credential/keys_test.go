package credential

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// All keys here are invented.
const (
	hex40   = "0f1e2d3c4b5a69788796a5b4c3d2e1f00f1e2d3c"
	hex32   = "ca9a282c9e77460f8360f564131a8af5"
	mixed   = "q7Lm2XvB9tRk4ZpW8sNd3HyC"
	pemLine = "MIIEvQIBADANBgkqhkiG9w0BAQEFAASCBKcwggSjAgEAAoIBAQC7q7Lm2XvB9tRk"
)

// leaks has output with its secrets in brackets.
var leaks = []string{
	"using ⟦sk-proj-Zz0123456789abcdefghijABCDEFGHIJ0123456789⟧ now",
	"⟦sk-svcacct-Ab-" + mixed + "⟧", "⟦hf_abcdefghijklmnopqrstuvwxyz⟧", "⟦ghp_" + mixed + "⟧", "⟦AKIAIOSFODNN7EXAMPLE⟧", "⟦cvu_" + mixed + "⟧",
	"⟦eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxMjM0In0." + mixed + "⟧",
	"https://api.telegram.org/bot⟦123456789:AA" + mixed + mixed + "⟧/send",
	`"a\n⟦hf_` + mixed + `⟧\nb"`, "\x1b[1;32m⟦hf_" + mixed + "⟧\x1b[0m", "q=a%3D⟦hf_" + mixed + "⟧",
	`DB = "postgresql://ana:⟦Hunter2Hunter2⟧@db.example/x"`,
	"{'Authorization': 'Bearer ⟦" + mixed + "⟧'}", "Authorization: Basic ⟦YW5hOkh1bnRlcjJIdW50ZXIy⟧",
	"⟦-----BEGIN PRIVATE KEY-----\n" + strings.Repeat(pemLine+"\n", 50) + "AbCd\n-----END PRIVATE KEY-----⟧",
	"[rank0] ⟦-----BEGIN EC PRIVATE KEY-----\n[rank0] " + pemLine + "\n[rank0] -----END EC PRIVATE KEY-----⟧",
	`{"a": "⟦-----BEGIN PRIVATE KEY-----\n` + pemLine + `\n-----END PRIVATE KEY-----⟧\n"}`,

	"api_key: ⟦0123456789abcdef0123456789abcdef01234567⟧", `{"wandb_api_key": "⟦` + hex40 + `⟧", "lr": 0.1}`, "WANDB_API_KEY=⟦" + hex40 + "⟧",
	"{'password': '⟦Hunter2Hunter2⟧'}", "  password: ⟦sunshine⟧", "db_password=⟦hunter2⟧", `"password": "⟦two \"words\"⟧"`,
	"Namespace(lr=0.1, hf_token='⟦abcdef123456⟧', pad_token='<pad>')",
	"http://127.0.0.1:8888/lab?token=⟦" + hex40 + "01234567⟧", "http://127.0.0.1:8888/?token=⟦" + hex32 + "⟧&a=1",
	"- +wandb.key=⟦" + hex40 + "⟧", `wandb.login(key="⟦fedcba9876543210fedcba9876543210fedcba98⟧")`,
	"api_key:\n  value: ⟦" + hex32 + "⟧\nlr:\n  value: 0.1", "api_key:\r\n  desc: null\r\n  value: ⟦" + hex32 + "⟧", `{"api_key": {"desc": null, "value": "⟦` + hex32 + `⟧"}}`,
	"\"args\": [\n  \"--api_key\",\n  \"⟦" + hex32 + "⟧\",\n  \"--lr\"\n]", "args:\n  - --api-key\n  - ⟦" + hex32 + "⟧", "+ python train.py --api-key ⟦" + hex32 + "⟧ --lr 1",
	`"{\"api_key\": \"⟦` + hex32 + `⟧\"}"`, `'lr: 1\napi_key: ⟦` + hex32 + `⟧\nseed: 1'`,
	"\x1b[32m'api_key'\x1b[0m: \x1b[32m'⟦" + hex32 + "⟧'\x1b[0m", "\x1b[91mpassword\x1b[0m: ⟦Hunter2Hunter2⟧",
	"| api_key | ⟦" + hex32 + "⟧ |", "  api_key ......... ⟦" + hex32 + "⟧",
	"service_token: ⟦" + mixed + "⟧", "MY_TOKEN=⟦" + hex32 + "⟧", "aws_secret_access_key = ⟦/q7Lm2XvB9tRk4ZpW8sNd3HyC+q7Lm2XvB9tRk4Z⟧",
}

var ordinaryOutput = []string{
	"pad_token: <pad>", "eos_token=</s>", "tokens: 123456", "max_new_tokens=256", "secret: 0.93", "key: val_loss", "passes=3", "12345.6 tokens/s",
	"task-1234567890123456789012", "basic statistics_of_the_dataset", "Basic characterization of it", "the bearer of_bad_news_for_all",
	"password: the", "She typed the password: something nobody knew.", "secret: treasure", `"secret": "he was 12 years old"`, "password: 비밀번호를 입력하세요",
	"commit: " + hex40, "cache_key: " + hex40, "run_key=" + hex32, `{"sample_token": "` + hex32 + `", "token": "` + hex32 + `"}`,
	"s3_key: data/" + mixed + "/a.tar", "model_key: EfficientNetV2B0Large", "sk-resnext50-32x4d-imagenet-seed1", "token " + hex32,
	"api_key: /run/secrets/key1", "api_key: ${oc.env:API_KEY}", "api_key: null", "api_key:\nmodel: resnet50", "hf_token=None", "use_auth_token: false",
	"client = OpenAI(api_key=args.api_key)", "connect(password=db_password)", "public_key = ed25519.Ed25519PublicKey.from_bytes(data)", `api_key=os.environ["KEY1"]`, "api_key: Optional[str] = None", `getpass("Password: ")`,
	`{"password": 100234, "Ġsecret": 3200}`, "loss_secret: 1.2e-04 psnr_secret: 35.1dB", "Missing key(s) in state_dict: layer1.0.conv1.weight",
	"http://localhost:8000/a@b", "tcp://10.0.0.1:29500", "docker://ubuntu:22.04@sha256:" + hex40, "postgresql://ana:${PASSWORD}@db/x",
	"https://wandb.ai/lab/vision/runs/3k2j1h4g", "hf_hub_download", "--api-key --epochs 3", "--hf_token HF_TOKEN   the token",
}

// split returns a text without its brackets, and as InPlace should show it.
func split(marked string) (text, shown string) {
	for i, part := range strings.Split(strings.ReplaceAll(marked, "⟧", "⟦"), "⟦") {
		text += part
		if i%2 == 1 {
			stars := []byte(part)
			overwrite(stars, spans{{To: len(stars)}})
			part = string(stars)
		}
		shown += part
	}
	return text, shown
}

func checkMasked(t *testing.T, m Mask, marked string) {
	t.Helper()
	text, want := split(marked + "\n")
	for _, mask := range []func([]byte){m.InPlace, m.InPlaceFinal} {
		for _, before := range []string{"", "\n", "a\n", "loss=1\n"} { // the filter reads pairs of bytes
			got := []byte(before + text)
			if mask(got); string(got) != before+want {
				t.Errorf("got  %q\nwant %q", got, before+want)
				return
			}
		}
	}
	text = strings.TrimSuffix(text, "\n")
	if hides := strings.Contains(marked, "⟦"); m.Contains([]byte(text)) != hides || (m.Text(text) != text) != hides {
		t.Errorf("%q became %q", text, m.Text(text))
	}
}

func TestKeysAreMasked(t *testing.T) {
	for _, marked := range leaks {
		checkMasked(t, Mask{}.WithKeys(), marked)
	}
	checkMasked(t, NewMask([]string{"s3cret-value", "pw12"}).WithKeys(), "⟦hf_"+mixed+"⟧ ⟦s3cret-value⟧ ⟦pw12⟧ api_key=⟦a-s3cret-value-1⟧")
	checkMasked(t, Mask{}.WithKeys(), "⟦-----BEGIN PRIVATE KEY-----\n"+pemLine+"⟧...\nepoch 1 loss=0.5")
}

func TestOrdinaryOutputIsShown(t *testing.T) {
	settings, err := os.ReadFile("testdata/ordinary.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range append(ordinaryOutput, string(settings)) {
		checkMasked(t, Mask{}.WithKeys(), text)
	}
	// A progress bar leaves its line unfinished.
	for _, text := range []string{"tokens: 123456", "secret: 0.93", "key: val_loss", "password: the", "tokens=1200k", "http://localhost:8000", "basic statistics", "pad_token: 50256"} {
		got := []byte(text)
		if (Mask{}).WithKeys().InPlace(got); string(got) != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}

// A live reader sees the text grow byte by byte, and retains everything. Before a key is recognized,
// he sees its public prefix and a few characters.
func TestGrowingOutputShowsNoKey(t *testing.T) {
	for _, marked := range leaks {
		text, want := split(marked)
		seen := 0
		for n := 1; n <= len(text); n++ {
			part := []byte(text[:n])
			if (Mask{}).WithKeys().InPlace(part); want[n-1] == '*' && part[n-1] != '*' {
				seen++
			}
		}
		most := 12
		if strings.Contains(text, "PRIVATE") {
			most = 2*len("-----BEGIN EC PRIVATE KEY-----") + 12*strings.Count(text, pemLine)
		}
		if seen > most {
			t.Errorf("%d bytes were seen of %.80q", seen, text)
		}
	}
}

func checkPieces(t *testing.T, r *rand.Rand, text []byte) {
	m := NewMask([]string{"s3cret-value", "pw12"}).WithKeys()
	whole := bytes.Clone(text)
	m.InPlace(whole)
	for i, b := range inParts(r, m, text) {
		if b != whole[i] || (b != text[i] && b != '*') {
			t.Fatalf("at %d: %q in parts, and %q in the whole", i, b, whole[max(0, i-100):i+1])
		}
	}
}

// randomOutput joins keys, ordinary output, pieces of both, and runs that are longer than the reach.
func randomOutput(r *rand.Rand) (text []byte) {
	for len(text) < 3*keyReach {
		from := [][]string{leaks, ordinaryOutput, {"s3cret-value", "pw12"}}[r.IntN(3)]
		piece, _ := split(from[r.IntN(len(from))])
		if r.IntN(3) == 0 {
			piece = piece[:r.IntN(len(piece))]
		}
		if r.IntN(100) == 0 {
			piece += strings.Repeat([]string{"a1B", " ", "\\", pemLine + "\n"}[r.IntN(4)], keyReach)[:r.IntN(keyReach)]
		}
		text = append(text, piece+[]string{"", " ", "\n"}[r.IntN(3)]...)
	}
	return text
}

func TestPartsAreMaskedLikeTheWhole(t *testing.T) {
	for seed := range uint64(needs.Rounds(20)) {
		r := rand.New(rand.NewPCG(seed, 0))
		checkPieces(t, r, randomOutput(r))
	}
}

// FuzzPartsAreMaskedLikeTheWhole puts a text where the context of some parts begins or ends.
func FuzzPartsAreMaskedLikeTheWhole(f *testing.F) {
	for _, marked := range leaks {
		text, _ := split(marked)
		f.Add(text, uint64(0))
	}
	padding := strings.Repeat("\n", keyReach)
	f.Fuzz(func(t *testing.T, text string, seed uint64) {
		for n := range min(len(text), 200) {
			Mask{}.WithKeys().InPlace([]byte(text[:n])) // must not panic
			Find(text[n:])
		}
		checkPieces(t, rand.New(rand.NewPCG(seed, 0)), []byte(padding+text+padding))
	})
}

// BenchmarkKeys scans output that has many marks, and no key.
func BenchmarkKeys(b *testing.B) {
	text := []byte(strings.Repeat("step 512 | loss 0.1234 | lr 1.0e-04 | tokens: 2097152 | 41235.7 tokens/s\n", 1<<13))
	b.SetBytes(int64(len(text)))
	for b.Loop() {
		Mask{}.WithKeys().InPlace(text)
	}
}

func TestEveryMarkIsFoundAtEveryOffset(t *testing.T) {
	for _, f := range forms() {
		for _, mark := range f.marks {
			for n := range 24 * 12 {
				before := n / 12
				found := false
				marks().each([]byte(strings.Repeat("\n", before)+mark+strings.Repeat("\n", n%12)), false, func(_ *form, s site, _ int) {
					found = found || (s.at == before && s.end == before+len(mark))
				})
				if !found {
					t.Fatalf("%q is missed after %d and before %d bytes", mark, before, n%12)
				}
			}
		}
	}
}

func TestShortSecretsAreMaskedAsWords(t *testing.T) {
	m := NewMask([]string{"hunter2", "p@ss\n", "256", "1234", "true", "loss"})
	for _, marked := range []string{
		"⟦hunter2⟧", "pw=⟦hunter2⟧, '⟦hunter2⟧'", `a\n⟦hunter2⟧`, "\x1b[1m⟦hunter2⟧\x1b[0m", "ana:⟦p%40ss⟧@db ⟦p@ss⟧",
		"hunter22 ahunter2 hunter", "batch 256 step 1234 true loss",
	} {
		checkMasked(t, m, marked)
	}
	cut := []byte("pw=hunte")
	if m.InPlace(cut); string(cut) != "pw=*****" {
		t.Errorf("a growing text became %q", cut)
	}
	if m.WithKeys().ForBinary() != (Mask{}) {
		t.Error("short values are masked in binary data")
	}
	for value, want := range map[string]bool{"hunter2": true, "x9!k": true, "12345678": true, "abc": false, "  abc   ": false, "482913": false, "1e-4": false, "None": false, "Train": false} {
		if CanMask(value) != want {
			t.Errorf("CanMask(%q) is not %v", value, want)
		}
	}
}

// The unchanged lines have the shapes of those in wandb, pydantic and pip.
func TestMaskedPythonStillRuns(t *testing.T) {
	mask := Mask{}.WithKeys().ForPython()
	for source, want := range map[string]string{
		"add_argument(\n  \"--api-key\",\n  type=str,\n)":       "",
		"    password: SecretStr\n":                             "",
		"user_password = index_info\n":                          "",
		"login(password=\"Hunter2Hunter2\")\n":                  "login(password=\"***\")\n",
		"# api_key: 0123456789abcdef0123456789abcdef01234567\n": "# api_key: ***\n",
	} {
		if got := mask.Text(source); got != cmp.Or(want, source) {
			t.Errorf("%q became %q", source, got)
		}
	}
}
