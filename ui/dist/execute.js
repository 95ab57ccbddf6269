import{C as B,E as R,G as H,I as A,Ia as ie,K as Q,M as U,Na as oe,R as J,V as G,W as K,Wa as O,X as V,Z as E,_,_a as W,b as j,cb as se,d as h,da as X,e as w,ea as Y,eb as ae,g as z,ha as D,i as e,la as Z,ma as ee,oa as te,p as b,q as t,qa as ne,t as x,x as F,ya as S,z as N,za as re}from"./base.js";async function ce(n){let i=new Uint8Array(await n.arrayBuffer()),s=o=>{try{return new TextDecoder(o,{fatal:!0}).decode(i)}catch{return null}},[u,m]=i,f=s(u===255&&m===254?"utf-16le":u===254&&m===255?"utf-16be":"utf-8");if(f!==null)return{text:f,guess:""};let c=ye(i)?s("euc-kr"):null;return c!==null?{text:c,guess:"CP949"}:{text:s("windows-1252")??"",guess:"Windows-1252"}}function ye(n){let i=0,s=0;for(let u=0;u<n.length;u++){let m=n[u];m<128||(m>=176&&m<=200&&(n[u+1]??0)>=161?i++:s++,u++)}return i>0&&i>=2*s}function le(n){return n===""||n==="any"?t("execute.device.any"):n==="cpu"?t("execute.device.cpu"):n}function ue({device:n,take:i,close:s}){let[,u="",m=""]=/^([^:]+):\[?([\d, ]+)\]?$/.exec(n)??[],[l,f]=h({name:u,indexes:m.split(",").filter(Boolean).map(Number)}),c=(o,a)=>{let g=l.name===o?l.indexes.filter(k=>k!==a):[],v=l.name===o&&l.indexes.includes(a);f({name:o,indexes:v?g:[...g,a].sort((k,$)=>k-$)})};return e(K,{title:t("execute.device.title"),close:s,children:[e("p",{class:"muted",children:t("execute.device.hint")}),e("div",{class:"cards",children:(Q.value??[]).filter(o=>o.gpus?.length&&!o.no_exec).map(o=>e("section",{children:[e("h2",{children:[o.name," ",e("span",{class:"muted",children:se(o.gpus[0].name)})]}),o.gpus.map(a=>e("label",{children:[e("input",{type:"checkbox",checked:l.name===o.name&&l.indexes.includes(a.index),onChange:()=>c(o.name,a.index)}),e("span",{children:[o.name,":",a.index]}),e(ae,{share:a.memory_total?a.memory_used/a.memory_total:0}),e("span",{class:"much",children:[x((a.memory_total-a.memory_used)/2**30)," GiB"]}),e("span",{class:`clip ${W(o,a)?"good":"muted"}`,title:a.kept?O(a.kept):void 0,children:W(o,a)?t("cluster.free"):a.holders?.length?a.holders.map(g=>`${g.user} #${g.experiment}`).join(", "):a.processes?.length?`${t("cluster.outside")}: ${a.processes[0].user}`:a.kept?O(a.kept):t("cluster.kept")})]},a.uuid))]},o.id))}),e("div",{class:"ends",children:e("button",{type:"button",class:"main",onClick:()=>{i(l.indexes.length===0?"any":`${l.name}:${l.indexes.length===1?l.indexes[0]:`[${l.indexes.join(",")}]`}`),s()},children:t("execute.device.take")})})]})}function me({list:n,go:i}){return e("ul",{class:"places",children:n.map((s,u)=>e("li",{children:[s.line>0&&e("button",{type:"button",onClick:()=>i(s.line,s.column),children:[t("execute.place",{line:s.line,column:s.column}),s.key&&` · ${s.key}`]}),e("span",{children:e(_,{of:s,field:"message"})}),s.hint&&e("span",{class:"muted",children:e(_,{of:s,field:"hint"})})]},u))})}function de({plan:n,wrong:i,empty:s,go:u,write:m}){if(s)return e("p",{class:"muted",children:t("execute.empty")});if(i)return e("section",{id:"execute-wrong",children:[e("h2",{class:"bad badge",children:[e(G,{name:"warning"}),t("execute.wrong")]}),i.errors?.length?e(me,{list:i.errors,go:u}):e("p",{children:[e(_,{of:i,field:i.detail?"detail":"title",how:!0})," ",e(_,{of:i,field:"hint"})]})]});if(!n)return e("p",{class:"muted",children:t("execute.checking")});let l=(n.experiments??[]).filter(c=>Object.keys(c.params).length),f=[n.spec.device==="auto"?t("execute.device.any"):b(n.spec,"device"),n.spec.gpu_memory>0&&t("execute.memory",{memory:F(n.spec.gpu_memory)}),n.spec.time_limit_s>0&&t("execute.limit",{time:N(n.spec.time_limit_s)}),t("execute.retries.words",{n:n.spec.retries})].filter(Boolean).join(" · ");return e(j,{children:[e("section",{children:[e("p",{class:"big","data-count":n.count,children:t("execute.makes",{n:x(n.count)})}),e("p",{class:"muted",children:[n.project,n.name].filter(Boolean).join(" · ")})]}),n.fits&&e("section",{children:[e("p",{class:n.fits.now?"good":"warn",children:[n.fits.now?t("execute.fits",{n:x(n.fits.now)}):t("execute.fits.none"),!!n.fits.on?.length&&e("span",{class:"muted",children:[" · ",t("execute.fits.on",{places:n.fits.on.map(c=>c.name+(c.gpus?.length?`:${c.gpus.join(",")}`:"")).join(", ")})]})]}),n.fits.waiting&&e("p",{class:"muted",children:e(_,{of:n.fits,field:"waiting"})})]}),e("section",{children:[e("h2",{children:t("execute.needs")}),e("p",{children:f})]}),l.length>0&&e("section",{children:[e("ul",{class:"params",children:l.map(c=>e("li",{children:Object.entries(c.params).map(([o,a])=>e("span",{children:[e("i",{children:o})," ",typeof a=="string"?a:JSON.stringify(a)]},o))},c.ordinal))}),n.count>l.length&&e("p",{class:"muted",children:t("execute.more",{n:x(n.count-l.length)})})]}),!!n.warnings?.length&&e("section",{children:[e("h2",{class:"warn",children:t("execute.warnings")}),e(me,{list:n.warnings,go:u})]}),n.proposal&&e("section",{id:"execute-fill",children:[e("button",{type:"button",onClick:()=>m(n.proposal.config),children:t("execute.fill")}),e("ul",{class:"muted",children:n.proposal.changes?.map(c=>e("li",{children:e("code",{children:c})},c))})]})]})}var I=[{id:"sample",text:"execute.template.sample",config:`project: digits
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
`}];var he={config:"",priority:"normal",name:"",retries:"",device:"any"},T=H("draft",he);function fe(n){return{config:n.config,priority:n.priority,device:n.device,...n.preemptible&&{preemptible:!0},...n.name.trim()&&{name:n.name.trim()},...n.retries!==""&&{retries:Number(n.retries)}}}function we(n){let i=JSON.stringify(fe(n)),[s,u]=h({plan:null,wrong:null,of:""});return w(()=>{if(!n.config.trim())return u({plan:null,wrong:null,of:i});let m=new AbortController,l=setTimeout(async()=>{try{let f=await fetch("/api/queue/preview",{method:"POST",headers:{"Content-Type":"application/json"},body:i,signal:m.signal}),c=await f.json();u(f.ok?{plan:c,wrong:null,of:i}:{plan:null,wrong:c,of:i})}catch{}},200);return()=>{clearTimeout(l),m.abort()}},[i]),{...s,checked:s.of===i}}function ke(){let[n,i]=h([]),s=U.value?.user;return w(()=>{s&&A(`/api/queue?limit=200&user=${encodeURIComponent(s)}`).then(u=>{let m=new Set;i((u.experiments??[]).filter(l=>!m.has(l.sweep??l.id)&&m.add(l.sweep??l.id)).slice(0,12))},()=>{})},[s]),n}var pe=n=>(n??[]).map(i=>({...i,message:b(i,"message"),hint:b(i,"hint")}));function _e(){let n=z(null),i=z(null),s=z(()=>{}),[u,m]=h(!1),[l,f]=h(!1),c=T.value,o=r=>T.value={...T.value,...r},a=r=>{o({config:r}),i.current?.set(r)},{plan:g,wrong:v,checked:k}=we(c),$=ke();ie("status=running"),w(()=>{let r=!0;return import("./editor.js").then(d=>{r&&(i.current=d.edit(n.current,T.value.config,t("execute.config"),p=>p!==T.value.config&&o({config:p}),()=>s.current()),m(!0))},()=>{}),()=>{r=!1,i.current?.close(),i.current=null}},[]),w(()=>{let r=d=>{let p=d.clipboardData?.getData("text/plain");!p||!i.current||Y(d)||(d.preventDefault(),i.current.insert(p))};return document.addEventListener("paste",r),()=>document.removeEventListener("paste",r)},[]);let q=[pe(v?.errors),pe(g?.warnings)];w(()=>i.current?.mark(...q),[v,g,u,q[0][0]?.message,q[1][0]?.message]);let C=B.value.searchParams;w(()=>{let r=C.get("device"),d=I.find(y=>y.id===C.get("template")),p=C.get("from");r&&o({device:r}),d&&a(d.config),p&&L(Number(p)),(r||d||p)&&R({device:null,template:null,from:null})},[B.value.search]);async function L(r){let d=await A(`/api/queue/${r}`),p=await fetch(`/api/queue/${r}/config?copy=1`);a(p.ok?await p.text():d.config),o({priority:S.find(y=>y===d.priority)??"normal",name:""}),D(t("execute.copied",{id:r}))}async function ge(r){if(!r)return;let{text:d,guess:p}=await ce(r);a(d),p&&D(t("execute.decoded",{encoding:p}))}let P=k&&g?g.count:0,xe=c.config.trim()?v?[t("execute.wrong"),v.errors?.[0]?b(v.errors[0],"message"):b(v,"detail")].join(": "):k?"":t("execute.checking"):t("execute.empty"),ve=async()=>{let r=g?.mistake,d=r?[b(r,"message"),b(r,"hint")].join("; "):t("execute.sure.text");if((r||P>50)&&!await V({title:t("execute.sure",{n:x(P)}),text:d,yes:t("execute.add.n",{n:x(P)}),bad:!!r}))return;let y=(await te("POST","/api/queue/add",fe(T.value)))?.experiments??[];y.length&&(J(y),D(t("execute.added",{n:x(y.length)}),{link:{text:t("execute.view"),href:"/queue"},undo:async()=>{let M=await ne("cancel",y.map(be=>be.id));M&&D(t("queue.cancelled",{n:M.length}))}}))};return s.current=()=>document.querySelector(".submit .main")?.click(),X([{keys:"/",text:"execute.keys.write",run:ee},{keys:"Ctrl+Enter",text:"execute.add",run:()=>s.current()}]),e(j,{children:[e(Z,{title:t("nav.execute"),help:"configs"}),e("div",{class:"body whole",children:[e("div",{class:"desk",children:[e("div",{class:"write",children:[e("div",{class:"bar-top",children:[e(E,{label:t("execute.templates"),items:()=>I.map(r=>({text:t(r.text),run:()=>a(r.config)})),children:t("execute.templates")}),e(E,{label:t("execute.recent"),items:()=>$.length?$.map(r=>({text:`#${r.sweep??r.id} ${r.project} · ${r.name}`,run:()=>L(r.id)})):[{text:t("execute.recent.none"),off:t("execute.recent.none"),run:()=>{}}],children:t("execute.recent")}),e("label",{class:"button",children:[t("execute.file"),e("input",{class:"unseen",type:"file",accept:".yaml,.yml,.json,text/plain",onChange:r=>{ge(r.currentTarget.files?.[0])}})]})]}),e("div",{class:"text",ref:n,children:!u&&e("textarea",{"data-begin":!0,"aria-label":t("execute.config"),spellcheck:!1,value:c.config,onInput:r=>o({config:r.currentTarget.value})})})]}),e("div",{class:"plan",role:"region","aria-label":t("execute.plan"),"aria-live":"polite",tabIndex:0,children:e(de,{plan:g,wrong:v,empty:!c.config.trim(),go:(r,d)=>i.current?.go(r,d),write:a})})]}),e("div",{class:"submit foot",children:[e("label",{children:[t("execute.device"),e(E,{label:t("execute.device"),items:()=>[{text:t("execute.device.any"),on:c.device==="any",run:()=>o({device:"any"})},{text:t("execute.device.cpu"),on:c.device==="cpu",run:()=>o({device:"cpu"})},{text:t("execute.device.pick"),run:()=>f(!0)}],children:le(c.device)})]}),e("label",{children:[t("queue.priority"),e("select",{value:c.priority,onChange:r=>o({priority:r.currentTarget.value}),children:S.map(r=>e("option",{value:r,disabled:!!re(r),children:t(`queue.priority.${r}`)},r))})]}),e("label",{title:t("preemptible.what"),children:[e("input",{type:"checkbox",name:"preemptible",checked:!!c.preemptible,onChange:r=>o({preemptible:r.currentTarget.checked})}),t("preemptible")]}),e("label",{class:"rare",children:[t("execute.retries"),e("input",{type:"number",min:0,value:c.retries,placeholder:"–",onInput:r=>o({retries:r.currentTarget.value})})]}),e("label",{class:"rare",children:[t("execute.name"),e("input",{type:"text",maxLength:200,value:c.name,placeholder:t("execute.name.hint"),onInput:r=>o({name:r.currentTarget.value})})]}),e("span",{class:"space"}),e(oe,{class:"main",off:xe,run:ve,children:[P>1?t("execute.add.n",{n:x(P)}):t("execute.add")," ",e("kbd",{children:"Ctrl ↵"})]})]})]}),l&&e(ue,{device:c.device,take:r=>o({device:r}),close:()=>f(!1)})]})}export{_e as default};
