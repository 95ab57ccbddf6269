package credential

import (
	"os"
	"strings"
	"testing"
)

// marked returns text with the detected credentials in brackets.
func marked(text string) string {
	var b strings.Builder
	done := 0
	for _, f := range Find(text) {
		b.WriteString(text[done:f.From] + "⟦" + text[f.From:f.To] + "⟧")
		done = f.To
	}
	return b.String() + text[done:]
}

func TestFind(t *testing.T) {
	const wandb = "0f1e2d3c4b5a69788796a5b4c3d2e1f00f1e2d3c"
	for _, want := range []string{
		"WANDB_API_KEY=⟦" + wandb + "⟧ python train.py --lr 0.1",
		"python train.py --api-key ⟦abc-def⟧ --epochs 3",
		"python train.py --api_key=⟦abcdef⟧ && echo ok",
		`curl -H "Authorization: Bearer ⟦abcdefghijklmnop1234⟧" https://api.lab/v1`,
		"# hf: ⟦hf_abcdefghijklmnopqrstuvwxyz⟧",
		"a ⟦sk-proj-abc123def456ghi789jkl012mno⟧ b ⟦ghp_abcdefghijklmnopqrstuvwxyz0123456789⟧ ⟦AKIAIOSFODNN7EXAMPLE⟧ ⟦xoxb-1234567890-abcdef⟧",
		"postgresql://optuna:⟦pa55⟧@db.lab/study",
		"mysql+pymysql://u:⟦pw⟧@h/d",
		"slack://⟦xoxb:1234-abc@channel⟧",
		"https://hooks.slack.com/services/⟦T000/B000/XXXX⟧",
		"password: ⟦12345678⟧",
		`{"password": "⟦with space⟧"}`,
		"--hf-token ⟦a1B2c3D4e5F6g7H8i9⟧",
		"-----BEGIN", "⟦-----BEGIN RSA PRIVATE KEY-----\nabc\n-----END RSA PRIVATE KEY-----⟧\nlr: 1",

		"num_tokens: 512", "max_tokens=4096", "key: value", "token_dropout: 0.1", "pad_token: <pad>", "eos_token: \"<|endoftext|>\"", "key: image", "keys: [image, label]",
		"sort_key: validation_accuracy_top1", "image_key: jpg;png;rgb", "pool: token", "tokenizer: gpt2", "--tokenizer gpt2 --pad-token '[PAD]'", "api_key: ${WANDB_API_KEY}", "api_key: $KEY", "api_key_env: OPENAI_API_KEY",
		"api_key: null", "password: ''", "api_key: <your key>", "secret_key: /run/secrets/key", "token: true", "use_auth_token: false", "auth: basic", "path: /data/key", "pass: 2", "passes: 3",
		"https://github.com/a/b@v1", "git@github.com:a/b.git", "http://localhost:8000/@x", "docker://nvcr.io/nvidia/pytorch:24.01-py3", "lr: 1e-3", "monkey: business", "author: Kim", "patience: 10",
		"sk-learn-with-a-very-long-name-indeed", "commit: " + wandb, "model: hf_hub:timm/resnet50", "teacher.token_type_ids: x", "optimizer.key_padding_mask: true",
	} {
		if got := marked(strings.NewReplacer("⟦", "", "⟧", "").Replace(want)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

// Ordinary settings are not hidden because of their names.
func TestOrdinarySettingsAreShown(t *testing.T) {
	text, err := os.ReadFile("testdata/ordinary.txt")
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	for line := range strings.Lines(string(text)) {
		name, value, is := strings.Cut(line, ":")
		if strings.HasPrefix(line, "#") || !is {
			continue
		}
		count++
		value, _, _ = strings.Cut(value, " #")
		if found := Find(line); len(found) > 0 || IsValue(name, strings.Trim(value, " \"\n")) {
			t.Errorf("hidden: %s", line)
		}
	}
	if count < 50 {
		t.Errorf("only %d settings", count)
	}
}
