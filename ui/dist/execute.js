import{a as $e}from"./secrets.js";import{b as Pe}from"./search.js";import{$a as ve,A as ie,Aa as xe,Ca as he,D as z,F as R,H as J,I as se,J as K,Ka as A,La as be,M as ae,O as ce,V as le,ab as ye,b as P,bb as we,d as $,da as I,e as E,ea as ue,f as re,fa as me,g as M,ha as B,i as t,ia as j,lb as G,na as de,oa as pe,q as h,qb as V,r,ra as q,u as b,ub as ke,wb as _e,xa as fe,y as oe,ya as ge}from"./base.js";async function je(e){let n=new Uint8Array(await e.arrayBuffer()),o=m=>{try{return new TextDecoder(m,{fatal:!0}).decode(n)}catch{return null}},[i,s]=n,d=o(i===255&&s===254?"utf-16le":i===254&&s===255?"utf-16be":"utf-8");if(d!==null)return{text:d,guess:""};let l=Ne(n)?o("euc-kr"):null;return l!==null?{text:l,guess:"CP949"}:{text:o("windows-1252")??"",guess:"Windows-1252"}}function Ne(e){let n=0,o=0;for(let i=0;i<e.length;i++){let s=e[i];s<128||(s>=176&&s<=200&&(e[i+1]??0)>=161?n++:o++,i++)}return n>0&&n>=2*o}var x=J("draft",{config:""}),W=J("drafts",[]),Ue=10,X;function w(e){x.value={...x.value,...e}}function C(e){let n=x.value,o=n.edited!==!1&&n.config.trim()!==""&&n.config!==e.config;W.value=[...o?[n]:[],...W.value.filter(i=>i!==e&&!(o&&i.config===n.config))].slice(0,Ue),x.value=e,X?.(),o&&(X=q(r("execute.shelved"),{undo:()=>C(n)}))}function Ce(){let{config:e,from:n}=x.value;X?.(),x.value={config:e,edited:!1,...n&&{from:n}}}async function Oe(e,n,o){let i=new URLSearchParams([...n.map(l=>["set",l]),...o?[["whole","1"]]:[]]),{config:s,name:a,...d}=await K(`/api/queue/${e}/draft?${i}`);return{config:s,name:a,edited:!1,from:{...d,id:e,whole:o,sets:n}}}function N(e,n){return{config:e.config,...n&&{device:n},...e.priority&&{priority:e.priority},...e.from?.code&&{code:e.from.code},...e.preemptible&&{preemptible:!0},...e.preemptible===!1&&{set:["cvlab.preemptible=false"]},...e.name?.trim()&&{name:e.name.trim()},...e.retries&&{retries:Number(e.retries)}}}function Te(e,n){return e.from?[`/api/queue/${e.from.id}/clone`,{...N(e,n),keep_env:e.from.own?e.from.env:[]}]:["/api/queue/add",N(e,n)]}function Se(e){let n=e.config.split(`
`).map(i=>i.trim()).filter(Boolean),o=[e.from&&r("execute.clone.of",{id:e.from.id}),...n.slice(0,4)].filter(Boolean).join(" · ");return o.length>90?`${o.slice(0,90)}…`:o}function Y(e){return["","any","auto"].includes(e)?r("execute.device.any"):e==="cpu"?r("execute.device.cpu"):e}function U(e){return e.device==="auto"||e.device==="cpu"?Y(e.device):h(e,"device")}function Ee({device:e,take:n,close:o}){let[,i="",s=""]=/^([^:]+):\[?([\d, ]+)\]?$/.exec(e)??[],[a,d]=$({name:i,indexes:s.split(",").filter(Boolean).map(Number)}),l=(m,u)=>{let v=a.name===m?a.indexes.filter(g=>g!==u):[],f=a.name===m&&a.indexes.includes(u);d({name:m,indexes:f?v:[...v,u].sort((g,k)=>g-k)})};return t(ue,{title:r("execute.device.title"),close:o,children:[t("p",{class:"muted",children:r("execute.device.hint")}),t("div",{class:"cards",children:(ae.value??[]).filter(m=>m.gpus?.length&&!m.no_exec).map(m=>t("section",{children:[t("h2",{children:[m.name," ",t("span",{class:"muted",children:ke(m.gpus[0].name)})]}),m.gpus.map(u=>t("label",{children:[t("input",{type:"checkbox",checked:a.name===m.name&&a.indexes.includes(u.index),onChange:()=>l(m.name,u.index)}),t("span",{children:[m.name,":",u.index]}),t(_e,{share:u.memory_total?u.memory_used/u.memory_total:0}),t("span",{class:"much",children:[b((u.memory_total-u.memory_used)/2**30)," GiB"]}),t("span",{class:`clip ${V(m,u)?"good":"muted"}`,title:u.kept?G(u.kept):void 0,children:V(m,u)?r("cluster.free"):u.holders?.length?u.holders.map(v=>`${v.user} #${v.experiment}`).join(", "):u.processes?.length?`${r("cluster.outside")}: ${u.processes[0].user}`:u.kept?G(u.kept):r("cluster.kept")})]},u.uuid))]},m.id))}),t("div",{class:"ends",children:t("button",{type:"button",class:"main",onClick:()=>{n(a.indexes.length===0?"any":`${a.name}:${a.indexes.length===1?a.indexes[0]:`[${a.indexes.join(",")}]`}`),o()},children:r("execute.device.take")})})]})}function qe({device:e,spec:n}){let[o,i]=$(!1),s=x.value,a=n?.options??{},d=l=>R({device:l==="any"?null:l});return t(P,{children:[t("label",{children:[r("execute.device"),t(B,{class:e?"chosen":"",label:r("execute.device"),items:()=>[{text:r("execute.device.config"),on:!e,run:()=>d("any")},{text:r("execute.device.cpu"),on:e==="cpu",run:()=>d("cpu")},{text:r("execute.device.pick"),run:()=>i(!0)}],children:e||!n?Y(e):U(n)})]}),t("label",{children:[r("queue.priority"),t("select",{value:s.priority??A.find(l=>l===a.priority)??"normal",onChange:l=>w({priority:A.find(m=>m===l.currentTarget.value)}),children:A.map(l=>t("option",{value:l,disabled:!!be(l),children:r(`queue.priority.${l}`)},l))})]}),t("label",{title:r("preemptible.what"),children:[t("input",{type:"checkbox",name:"preemptible",checked:s.preemptible??a.preemptible===!0,onChange:l=>w({preemptible:l.currentTarget.checked})}),r("preemptible")]}),t("label",{class:"rare",children:[r("execute.retries"),t("input",{type:"number",min:0,value:s.retries??"",placeholder:`${n?.retries??0}`,onInput:l=>w({retries:l.currentTarget.value})})]}),t("label",{class:s.name?"":"rare",children:[r("execute.name"),t("input",{type:"text",maxLength:200,value:s.name??"",placeholder:r("execute.name.hint"),onInput:l=>w({name:l.currentTarget.value})})]}),o&&t(Ee,{device:e,take:d,close:()=>i(!1)})]})}function De({label:e,run:n}){return t("button",{type:"button",class:"bare","aria-label":e,title:e,onClick:n,children:t(I,{name:"close",size:12})})}function F({title:e,children:n}){return t(P,{children:[t("dt",{children:e}),t("dd",{children:n})]})}function ze({from:e}){let n=e.env??[],o=(e.secrets??[]).join(", "),i=(e.unknown??[]).join(", "),s=new URLSearchParams([["from",`${e.id}`],...e.sets.map(a=>["set",a]),...e.whole?[]:[["whole","1"]]]);return t("section",{class:"origin","aria-label":r("execute.clone.of",{id:e.id}),children:[t("div",{class:"row",children:[t("h2",{children:t("a",{href:`/runs/${e.id}`,children:e.whole&&e.sweep?r("execute.clone.sweep",{id:e.sweep}):r("execute.clone.of",{id:e.id})})}),t("span",{class:"muted space",children:r("execute.clone.text")}),e.sweep!==null&&t("a",{href:`/execute?${s}`,children:e.whole?r("execute.clone.one",{id:e.id}):r("execute.clone.whole",{n:b(e.count)})})]}),t("dl",{children:[e.sets.length>0&&t(F,{title:r("execute.clone.changed"),children:[e.sets.map(a=>t("code",{children:a},a)),i&&t("span",{class:"warn",children:r("execute.clone.unknown",{keys:i})})]}),e.code&&t(F,{title:r("execute.clone.code"),children:[e.code_summary?t("span",{children:t(j,{of:e,field:"code_summary"})}):t("span",{class:"bad",children:r("execute.clone.code.gone")}),t(De,{label:r("execute.clone.code.drop"),run:()=>w({from:{...e,code:""}})})]}),n.length>0&&t(F,{title:r("execute.clone.env"),children:e.own?n.map(a=>t("span",{class:"badge",children:[t("code",{children:a}),t(De,{label:r("execute.clone.env.drop",{name:a}),run:()=>w({from:{...e,env:n.filter(d=>d!==a)}})})]},a)):t("span",{class:"warn",children:r("execute.clone.env.foreign",{names:n.join(", "),user:e.user})})}),o&&t(F,{title:r("execute.clone.secrets"),children:t("span",{class:e.own?"":"warn",children:r(e.own?"execute.clone.secrets.own":"execute.clone.secrets.foreign",{keys:o,user:e.user})})})]})]})}function Z({list:e,go:n}){return t("ul",{class:"places",children:e.map((o,i)=>t("li",{children:[o.line>0&&t("button",{type:"button",onClick:()=>n(o.line,o.column),children:[r("execute.place",{line:o.line,column:o.column}),o.key&&` · ${o.key}`]}),t("span",{children:t(j,{of:o,field:"message"})}),o.hint&&t("span",{class:"muted",children:t(j,{of:o,field:"hint"})})]},i))})}var Ae=e=>Object(e.codes?.message).code??"";function Q(e){return(e?.warnings??[]).filter(n=>["config.no_agent","kit.missing","kit.unknown"].includes(Ae(n)))}function Be(e,n){if(e.mistake&&JSON.stringify(e.mistake.codes).includes("config.of_another_tool"))return null;if(e.proposal||!Q(e).some(i=>Ae(i)==="config.no_agent")||n.trimStart().startsWith("{"))return e.proposal;let o="agent: supervised";return{config:/^agent:/m.test(n)?n.replace(/^agent:.*/m,o):`${n.trimEnd()}
${o}
`,changes:[o]}}var Fe=e=>e.map(n=>/^[\w./:=@%+,-]+$/.test(n)?n:`'${n.replaceAll("'","'\\''")}'`).join(" ");function Qe(e){let n=e.split(`
`),o=Math.max(0,n.findIndex(s=>s.startsWith("cvlab:"))),i=Math.max(o,n.findIndex((s,a)=>a>=o&&/\bcommand:/.test(s)));return[i+1,n[i].replace(/\]?\s*$/,"").length+1]}var He=["gpus","gpu_memory","nodes","time_limit","retries","priority","preemptible","search"];function ee(e){return Array.isArray(e)?e.map(ee).join(", "):e!==null&&typeof e=="object"?Object.entries(e).map(([n,o])=>`${n}=${ee(o)}`).join(", "):String(e)}function Le({plan:e,wrong:n,config:o,loading:i,go:s,write:a}){if(i)return null;if(!o.trim())return t(P,{children:[t("p",{class:"muted",children:r("execute.empty")}),t("p",{class:"muted",children:r("execute.complete.hint")})]});if(n)return t("section",{id:"execute-wrong",children:[t("h2",{class:"bad badge",children:[t(I,{name:"warning"}),r("execute.wrong")]}),n.errors?.length?t(Z,{list:n.errors,go:s}):t("p",{children:[t(j,{of:n,field:n.detail?"detail":"title",how:!0})," ",t(j,{of:n,field:"hint"})]})]});if(!e)return t("p",{class:"muted",children:r("execute.checking")});let d=(e.experiments??[]).filter(p=>Object.keys(p.params).length),l=[U(e.spec),e.spec.gpu_memory>0&&r("execute.memory",{memory:oe(e.spec.gpu_memory)}),e.spec.time_limit_s>0&&r("execute.limit",{time:ie(e.spec.time_limit_s)}),r("execute.retries.words",{n:e.spec.retries})].filter(Boolean).join(" · "),m=Q(e),u=e.mistake&&(!m.length||!Be(e,o))?[e.mistake]:m,v=(e.warnings??[]).filter(p=>!m.includes(p)),f=Be(e,o),g=f&&t("div",{id:"execute-fill",class:"fix",children:[t("button",{type:"button",class:u.length?"main":"",onClick:()=>(a(f.config),s(1,1)),children:r(u.length?"execute.fix":"execute.fill")}),t("ul",{class:"muted",children:f.changes?.map(p=>t("li",{children:t("code",{children:p})},p))})]}),k=e.experiments?.[0]?.command??[],L=Object.entries(e.spec.options).filter(([p])=>!He.includes(p)&&!(e.search&&p==="max_parallel"));return t(P,{children:[u.length>0&&t("section",{class:"refused",children:[t("h2",{class:"bad badge",children:[t(I,{name:"warning"}),r("execute.refused")]}),t(Z,{list:u,go:s}),g]}),t("section",{children:[t("p",{class:"big","data-count":e.count,children:e.count===1?r("execute.makes.one"):r("execute.makes",{n:b(e.count)})}),t("p",{class:"muted",children:[e.project,e.name].filter(Boolean).join(" · ")})]}),e.fits&&!u.length&&t("section",{children:[t("p",{class:e.fits.now?"good":"warn",children:[e.fits.now?r("execute.fits",{n:b(e.fits.now)}):r("execute.fits.none"),!!e.fits.on?.length&&t("span",{class:"muted",children:[" · ",r("execute.fits.on",{places:e.fits.on.map(p=>p.name+(p.gpus?.length?`:${p.gpus.join(",")}`:"")).join(", ")})]})]}),e.fits.waiting&&t("p",{class:"muted",children:t(j,{of:e.fits,field:"waiting"})})]}),v.length>0&&t("section",{children:[t("h2",{class:"warn",children:r("execute.warnings")}),t(Z,{list:v,go:s})]}),!u.length&&g,t("section",{children:[t("h2",{children:r("execute.needs")}),t("p",{children:l})]}),!!e.secrets?.length&&t("section",{children:[t("h2",{children:r("received")}),t($e,{list:e.secrets})]}),k.length>0&&t("section",{class:"plan-command",children:[t("div",{class:"row",children:[t("h2",{children:r(e.count>1?"execute.command.first":"execute.command")}),t("button",{type:"button",class:"bare",onClick:()=>s(...Qe(o)),children:r("execute.command.edit")})]}),t("code",{class:"command",children:e.spec.shell&&k.length===3?k[2]:Fe(k)})]}),L.length>0&&t("section",{children:[t("h2",{children:r("execute.options")}),t("ul",{class:"params",children:t("li",{children:L.map(([p,O])=>t("span",{children:[t("i",{children:p})," ",t("code",{children:ee(O)})]},p))})})]}),t(Pe,{preview:e}),d.length>0&&t("section",{children:[t("ul",{class:"params",children:d.map(p=>t("li",{children:Object.entries(p.params).map(([O,T])=>t("span",{children:[t("i",{children:O})," ",typeof T=="string"?T:JSON.stringify(T)]},O))},p.ordinal))}),e.count>d.length&&!e.search&&t("p",{class:"muted",children:r("execute.more",{n:b(e.count-d.length)})})]})]})}var te=[{id:"sample",text:"execute.template.sample",config:`project: digits
run_name: digits_{{optimizer}}_lr{{lr}}
epochs: 8
epoch_seconds: 0.5
batch_size: 32
lr: [0.001, 0.003, 0.01]
optimizer: [adam, sgd]
model: mlp(hidden=32)
seed: 7
logger: csv
cvlab:
  command: cvlab example --config config.yaml --fast
device: cpu
`},{id:"one",text:"execute.template.one",config:`agent: supervised
project: cifar10
run_name: resnet18
log_dir: ./logs/cifar10
logger: csv

dataset:
  train: cifar10(split="train", download=True)
  val: cifar10(split="test", download=True)
dataloader:
  train: basic(shuffle=True)
  val: basic(shuffle=False)
transform:
  train: "random_flip | to_tensor | normalize"
  val: "to_tensor | normalize"

model: resnet18(num_classes=10)
optimizer: adam(lr=0.001)
loss: cross_entropy
metric: accuracy
sampler: subset_random
epochs: 100
batch_size: 128
`},{id:"sweep",text:"execute.template.sweep",config:`agent: supervised
project: cifar10
run_name: resnet18_{{optimizer}}_lr{{lr}}
log_dir: ./logs/cifar10
logger: csv

dataset:
  train: cifar10(split="train", download=True)
  val: cifar10(split="test", download=True)
dataloader:
  train: basic(shuffle=True)
  val: basic(shuffle=False)
transform:
  train: "random_flip | to_tensor | normalize"
  val: "to_tensor | normalize"

model: resnet18(num_classes=10)
optimizer: [adam, sgd]
loss: cross_entropy
metric: accuracy
sampler: subset_random
epochs: 100
batch_size: 128
lr: [0.1, 0.01, 0.001]
`},{id:"many",text:"execute.template.many",config:`agent: supervised
project: cifar10
run_name: resnet18_on_four
log_dir: ./logs/cifar10
logger: csv

dataset:
  train: cifar10(split="train", download=True)
  val: cifar10(split="test", download=True)
dataloader:
  train: basic(shuffle=True)
  val: basic(shuffle=False)
transform:
  train: "random_flip | to_tensor | normalize"
  val: "to_tensor | normalize"

model: resnet18(num_classes=10)
optimizer: adam(lr=0.001)
loss: cross_entropy
metric: accuracy
sampler: subset_random
epochs: 100
batch_size: 512
device: [0, 1, 2, 3]
`},{id:"search",text:"execute.template.search",config:`project: digits
run_name: digits_{{optimizer}}_lr{{lr}}
epochs: 20
epoch_seconds: 0.5
lr: 0.01
optimizer: [adam, sgd]  # in a search, a list defines the choices
cvlab:
  command: cvlab example --config config.yaml
  search:
    trials: 16
    metric: accuracy
    stop: halving  # stops underperforming trials; alternatives: median, none
    ranges:
      lr: {min: 0.0001, max: 0.3, log: true}
device: cpu
`}];function Je(e){let[n,o]=$({plan:null,wrong:null,of:""});return E(()=>{if(!e)return o({plan:null,wrong:null,of:e});let i=new AbortController,s=async()=>{try{let d=await fetch("/api/queue/check",{method:"POST",headers:{"Content-Type":"application/json"},body:e,signal:i.signal}),l=await d.json(),m=d.ok?l.problem??null:l;if(o({plan:m?null:l,wrong:m,of:e}),d.status<500)return}catch{}i.signal.aborted||(a=setTimeout(s,2e3))},a=setTimeout(s,200);return()=>{clearTimeout(a),i.abort()}},[e]),{...n,checked:n.of===e}}function Ge(){let[e,n]=$([]),o=ce.value?.user;return E(()=>{o&&K(`/api/queue?limit=200&user=${encodeURIComponent(o)}`).then(i=>{let s=new Set;n((i.experiments??[]).filter(a=>!s.has(a.sweep??a.id)&&s.add(a.sweep??a.id)).slice(0,12))},()=>{})},[o]),e}var Re=e=>(e??[]).map(n=>({...n,message:h(n,"message"),hint:h(n,"hint")}));function Ve(e){let n=Object.fromEntries(Object.entries(e?.kit??{}).map(([o,i])=>[o,i??[]]));return{keys:[{key:"cvlab",info:r("execute.complete.block")},...(e?.options??[]).map(o=>({key:o.key,info:[h(o,"meaning"),h(o,"values")].filter(Boolean).join(" · ")})),...Object.keys(n).map(o=>({key:o,info:""}))],values:{...n,"cvlab.priority":A}}}async function Ie(e,n,o){try{C(await Oe(e,n,o))}catch(i){let s=i instanceof se?[h(i.problem,"detail"),h(i.problem,"hint")].filter(Boolean).join(" · "):r("act.silent");q(r("execute.clone.failed",{id:e,why:s}),{wrong:!0})}}async function Xe(e){if(!e)return;let{text:n,guess:o}=await je(e);C({config:n,edited:!1}),o&&q(r("execute.decoded",{encoding:o}))}function Ye(e){let n=e[0];q(e.length>1?r("execute.added",{n:b(e.length)}):r("execute.added.one",{id:n.id}),{link:{text:r("execute.view"),href:e.length>1?`/projects/${encodeURIComponent(n.project)}?sweep=${n.sweep??n.id}`:`/runs/${n.id}`},undo:async()=>{let o=await he("cancel",e.map(i=>i.id));o&&q(r("queue.cancelled",{n:o.length}))}})}function Ze(){let e=M(null),n=M(null),[o,i]=$(!1),[s,a]=$(null),d=x.value,l=z.value.searchParams,m=l.get("device")??"",u=l.has("from"),v=!d.config.trim(),{plan:f,wrong:g,checked:k}=Je(v||u?"":JSON.stringify(N(d,m))),L=Ge(),p=M(null);p.current=ye("/api/queue/keys",0).answer,ve("status=running");let O=()=>document.querySelector(".submit .main")?.click(),T=c=>c!==x.value.config.replace(/\r\n?/g,`
`)&&w({config:c,edited:!0});E(()=>{let c=!0;return import("./editor.js").then(y=>{if(!c)return;let _=e.current.contains(document.activeElement);n.current=y.edit(e.current,x.value.config,r("execute.config"),T,O,()=>Ve(p.current)),_&&n.current.go(1/0,1/0),i(!0)},()=>{}),()=>{c=!1,n.current?.close(),n.current=null}},[]),re(()=>n.current?.set(x.value.config),[d.config]),E(()=>{let c=y=>{let _=y.clipboardData?.getData("text/plain");!_||!n.current||pe(y)||(y.preventDefault(),n.current.insert(_))};return document.addEventListener("paste",c),()=>document.removeEventListener("paste",c)},[]);let ne=Q(f),H=[Re(g?.errors??ne),Re(f?.warnings?.filter(c=>!ne.includes(c)))];E(()=>n.current?.mark(...H),[g,f,o,H[0][0]?.message,H[1][0]?.message]),E(()=>{let c=te.find(D=>D.id===l.get("template")),y=z.value,_=()=>z.value===y&&R({template:null,from:null,set:null,whole:null});c&&C({config:c.config,edited:!1}),u?Ie(Number(l.get("from")),l.getAll("set"),l.has("whole")).then(_):c&&_()},[z.value.search]);let S=k&&f?f.count:0,We=u||!k?r("execute.checking"):v?r("execute.empty"):g?[r("execute.wrong"),g.errors?.[0]?h(g.errors[0],"message"):h(g,"detail")].join(": "):"",Me=async()=>{let c=f?.mistake,y=c?[h(c,"message"),h(c,"hint")].join("; "):r("execute.sure.text"),_=S>1?r("execute.add.n",{n:b(S)}):r("execute.add");if((c||S>50)&&!await me({title:S>1?r("execute.sure",{n:b(S)}):r("execute.sure.one"),text:y,yes:_,bad:!!c}))return;let D=(await xe("POST",...Te(x.value,m)))?.experiments??[];D.length&&(le(D),Ce(),z.value.pathname==="/execute"&&R({device:null}),a(D[0]),Ye(D))};de([{keys:"/",text:"execute.keys.write",run:ge},{keys:"Ctrl+Enter",text:"execute.add",run:O}]);let Ke=()=>L.map(c=>({text:`#${c.sweep??c.id} ${c.project} · ${c.name}`,run:()=>Ie(c.id,[],!0)}));return t(P,{children:[t(fe,{title:r("nav.execute"),help:"configs"}),t("div",{class:"body whole",children:[t("div",{class:"desk",children:[t("div",{class:"write",children:[t("div",{class:"bar-top",children:[t(B,{label:r("execute.templates"),items:()=>[...te.map(c=>({text:r(c.text),run:()=>C({config:c.config,edited:!1})})),"-",{text:r("execute.template.blank"),run:()=>C({config:""})}],children:r("execute.templates")}),t(B,{label:r("execute.recent"),items:()=>L.length?Ke():[{text:r("execute.recent.none"),off:r("execute.recent.none"),run:()=>{}}],children:r("execute.recent")}),t("label",{class:"button",children:[r("execute.file"),t("input",{class:"unseen",type:"file",accept:".yaml,.yml,.json,text/plain",onChange:c=>{Xe(c.currentTarget.files?.[0]),c.currentTarget.value=""}})]}),W.value.length>0&&t(B,{label:r("execute.drafts"),items:()=>W.value.map(c=>({text:Se(c),run:()=>C(c)})),children:r("execute.drafts")}),t("span",{class:"space"}),s&&t("a",{href:s.sweep?`/queue?sweep=${s.sweep}`:`/runs/${s.id}`,children:r(s.sweep?"execute.last.sweep":"execute.last",{id:s.sweep??s.id})})]}),t("div",{class:"text",ref:e,children:!o&&t("textarea",{"data-begin":!0,"aria-label":r("execute.config"),spellcheck:!1,value:d.config,onInput:c=>T(c.currentTarget.value)})})]}),t("div",{class:"plan",role:"region","aria-label":r("execute.plan"),"aria-live":"polite",tabIndex:0,children:[d.from&&!u&&t(ze,{from:d.from}),t(Le,{plan:f,wrong:g,config:d.config,loading:u,go:(c,y)=>n.current?.go(c,y),write:T})]})]}),t("div",{class:"submit foot",children:[t(qe,{device:m,spec:f?.spec}),t(we,{class:"main",off:We,run:Me,children:[S>1?r("execute.add.n",{n:b(S)}):r("execute.add")," ",t("kbd",{children:"Ctrl ↵"})]})]})]})]})}export{Ze as default};
