package credential

import (
	"slices"
	"strings"
	"testing"
)

func TestValuesIn(t *testing.T) {
	const pem = "-----BEGIN PRIVATE KEY-----\n" + pemLine + "\n-----END PRIVATE KEY-----"
	escaped := strings.ReplaceAll(pem, "\n", `\n`)
	for _, c := range []struct {
		name, text string
		want       []string
	}{
		{".env", "BATCH=256\nMODEL=resnet50\nWANDB_PROJECT=vision\nDATA_ROOT=/data/" + hex32 + "\nURL=https://lab.example:8443/runs/" + hex32 + "\nMAX_TOKENS=4096\n" +
			"SORT_KEY=val_top1\nNET=EfficientNetV2B0Large\nPAD_TOKEN=<|endoftext|>\nAPI_KEY=\nHF_TOKEN=${TOKEN}\nPASSWORD=changeme\n# Get a key: ask ana\n", nil},
		{".env", "\ufeffWANDB_API_KEY=" + hex40 + "\r\nexport DB_PASS='$ecret one' # old\r\nPASSWORD=hunter2 # short\r\n", []string{hex40, "$ecret one", "hunter2"}},
		{"conf/.env.local", "SOMETHING=" + mixed + "\n# OLD_SECRET=a;b(c)&d-1\nPASSWORD = correct horse\nMY_TOKEN=made-up-value", []string{mixed, "a;b(c)&d-1", "correct horse", "made-up-value"}},
		{".envrc", `export A=1 API_KEY="a\"b-12345" DB=postgresql://ana:Hunter2Hunter2@db/x`, []string{`a"b-12345`, `a\"b-12345`, "Hunter2Hunter2"}},
		{".netrc", "machine api.wandb.ai\n  login user\n  password " + hex40 + "\nmachine b login ana password hunter2\n", []string{hex40, "hunter2"}},
		{".pgpass", "db.example:5432:*:ana:pa\\:ssword\n", []string{"pa:ssword", `pa\:ssword`}},
		{"kaggle.json", `{"username":"anakim2027","key":"` + hex32 + `"}`, []string{hex32}},
		{".aws/credentials", "[default]\naws_access_key_id = AKIAIOSFODNN7EXAMPLE\naws_secret_access_key = /" + mixed + mixed + "\nregion = ap-northeast-2\n", []string{"AKIAIOSFODNN7EXAMPLE", "/" + mixed + mixed}},
		{".git-credentials", "https://ana:Hunter2Hunter2@git.example\n", []string{"Hunter2Hunter2"}},
		{"huggingface/token", "made-up-token\n", []string{"made-up-token"}},
		{"id_rsa", pem + "\n", []string{pem, pemLine}},
		{"a.ppk", "PuTTY-User-Key-File-3: ssh-rsa\nPrivate-Lines: 1\n" + pemLine + "\n", []string{pemLine}},
		{"service.json", `{"type": "service_account", "project_id": "vision-1234", "private_key": "` + escaped + `\n", "token_uri": "https://example.com/token"}`, []string{pem, escaped}},
		{".streamlit/secrets.toml", "[db]\nuser = \"ana\"\npassword = \"\"\"two words\"\"\"\n", []string{"two words"}},
		{"a.p12", "\x00password=Hunter2Hunter2", nil},
	} {
		slices.Sort(c.want)
		if got := ValuesIn(c.name, []byte(c.text)); !slices.Equal(got, c.want) {
			t.Errorf("%s:\ngot  %q\nwant %q", c.name, got, c.want)
		}
	}
}
