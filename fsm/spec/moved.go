package spec

import (
	"github.com/deveronica/cvlab/fsm/spec/charset"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/fsm/spec/units"
)

// These names remain until their last callers use the packages that declare them.

var Size = units.ParseSize
var CommandWords = cmdline.CommandWords
var CanonicalKey = cmdline.CanonicalKey
var TypedWords = cmdline.TypedWords
var QuoteWords = cmdline.QuoteWords
var ShellWord = cmdline.ShellWord
var SplitWords = cmdline.SplitWords
var IsScript = cmdline.IsScript
var IsConfig = cmdline.IsConfig

type Inventory = kitinfo.Inventory
type Agent = kitinfo.Agent

var ResumingAgents = kitinfo.ResumingAgents
var ReadInventory = kitinfo.ReadInventory
var ReadAgent = kitinfo.ReadAgent
var Decode = charset.Decode

const UTF8 = charset.UTF8
const UTF16 = charset.UTF16
const CP949 = charset.CP949
const Windows1252 = charset.Windows1252

type Origin = pathref.Origin

const MaxRoots = pathref.MaxRoots

type Mention = pathref.Mention
type PathMention = pathref.PathMention

var IsOutput = pathref.IsOutput
var AbsolutePaths = pathref.AbsolutePaths
var WithoutComments = pathref.WithoutComments
var ReplaceDirectory = pathref.ReplaceDirectory

func ReadOrigin[F any](files []F, describe func(F) (string, string)) Origin {
	return pathref.ReadOrigin(files, describe)
}
