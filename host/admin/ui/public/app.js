/* Written by `npm run build`. licenses.txt has the licenses of the libraries. */
var _e,Ji,Nf,En,Xl,Nr,Qi,Pr,Zi,ns,es,Xi,er=Symbol.for("pv"),Or={},Rr=[],Of=/^m(i|n|o|s|text|space)$/,ea=Array.isArray,os=Rr.slice,Gn=Object.assign;function Wn(e){e&&e.parentNode&&e.remove()}function ta(e,t,n){var o,r,l,s={},a=arguments.length;for(l in t)l=="key"?o=t[l]:l=="ref"&&typeof e!="function"?r=t[l]:s[l]=t[l];return a>2&&(s.children=a>3?os.call(arguments,2):n),Xo(e,s,o,r,null)}function Xo(e,t,n,o,r){var l={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:er,__v:r||++Ji,__i:-1,__u:0};return!r&&_e.vnode&&_e.vnode(l),l}function Ir(e){return e.children}function Lr(e,t){this.props=e,this.context=t,this.__g=0}function qn(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&qn(e.__,e.__i+1)}function ts(e){(8&e.__g||(e.__g|=8,En.push(e),Nr++))&&Xl==_e.debounceRendering||((Xl=_e.debounceRendering)||queueMicrotask)(na)}function na(){try{for(var e,t,n,o,r,l,s,a=1;En.length;)if(_e.__k&&_e.__k(),En.length>a&&En.sort(Qi),e=En.shift(),a=En.length,e&&8&e.__g&&(r=e.__P)&&(o=(t=e.__v).__e,l=[],s=[],(n=Gn({constructor:er},t)).__v=t.__v+1,_e.vnode&&_e.vnode(n),rs(r,n,t,e.__n,r.namespaceURI,32&t.__u?[o]:null,l,o||qn(t),32&t.__u,s),n.__v=t.__v,n.__.__k[n.__i]=n,sa(l,n,s),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.some(function(u){return u&&(n.__e=u.__e)})}finally{(Nr=En.length)&&(Xl||queueMicrotask)(na)}}function oa(e,t,n,o,r,l,s,a,u,d,h){var $,g,v,w,C,x,E,y=o.__k||Rr;for(ea(t)||(t=[t]),u=Rf(n,t,y,u,x=t.length),$=0;$<x;$++)(v=n.__k[$])!=null&&(g=~v.__i&&y[v.__i]||Or,v.__i=$,E=rs(e,v,g,r,l,s,a,u,d,h),w=v.__e,(g.ref!=v.ref||8&g.__u)&&(g.ref&&ls(g.ref,null,v,g),v.ref&&h.push(v.ref,v.__c||w,v)),C=C||w,!(4&v.__u)||v.__v&&u&&u==g.__e&&typeof v.type=="function"?typeof v.type=="function"&&E!==void 0?u=E:w&&(u=w.nextSibling):u=ra(v,u,e,!g.__v),g.__&&(g.__=g.__e=null),v.__u&=-21);return n.__e=C,u}function Rf(e,t,n,o,r){var l,s,a,u,d,h,$,g,v,w=n.length,C=w,x=0,E=0,y=e.__k=Array(r);for(l=0;l<r;l++)(s=t[l])!=null&&typeof s!="boolean"&&typeof s!="function"?(typeof s!="object"||s.constructor===String?s=y[l]=Xo(null,s):ea(s)?s=y[l]=Xo(Ir,{children:s}):s.constructor===er&&s.__b?s=y[l]=Xo(s.type,s.props,s.key,s.ref,s.__v):y[l]=s,u=l+x,s.__=e,s.__b=e.__b+1,a=null,~(d=s.__i=If(s,n,u,C))&&(C--,(a=n[d])&&(a.__u|=2)),a&&a.__v?(s.__u|=16,d==u-1?x--:d==u+1?x++:d!=u&&(d>u?x--:x++,E=1)):(~d||(r>w?x--:r<w&&x++),typeof s.type!="function"&&(s.__u|=4))):y[l]=null;if(E){for(h=[],$=[],l=0;l<r;l++)if((s=y[l])&&16&s.__u){for(x=0,g=h.length;x<g;)h[v=x+g>>1]<s.__i?x=v+1:g=v;h[x]=s.__i,$[l]=x+1}for(x=h.length;l--;)$[l]&&($[l]==x?x--:y[l].__u|=4)}if(C)for(l=0;l<w;l++)!(a=n[l])||2&a.__u||(a.__e==o&&(o=qn(a)),ss(a,a));return o}function ra(e,t,n,o){var r,l,s,a,u;if(typeof e.type=="function"){if(e.props.__P)return t;if(r=e.__k)for(l=0;l<r.length;l++)(s=r[l])&&(s.__=e,t=ra(s,t,n,!1));return t}for(t&&!t.parentNode&&(t=qn(e))&&!t.parentNode&&(t=null),a=e.__e,u=t;u&&u.nodeType==8;)u=u.nextSibling;for(a!=u&&(!o&&n.moveBefore&&a.parentNode?n.moveBefore(a,t):n.insertBefore(a,t||null)),t=a;(t=t&&t.nextSibling)&&t.nodeType==8&&!t.data.startsWith("$s"););return t}function If(e,t,n,o){var r,l=e.key,s=e.type,a=t[n],u=a&&!(2&a.__u);if(a===null&&l==null||u&&l==a.key&&s==a.type)return n;if(o>(u?1:0)){for(r=n-1;r>=0;r--)if((a=t[r])&&!(2&a.__u)&&l==a.key&&s==a.type)return r;for(r=n+1;r<t.length;r++)if((a=t[r])&&!(2&a.__u)&&l==a.key&&s==a.type)return r}return-1}function Ki(e,t,n){n==null&&(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function Ar(e,t,n,o,r){var l,s;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.cssText=o=""),o)for(t in o)n&&t in n||Ki(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Ki(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(s=es[t]||(es[t]=Hf(t)),(e.__a||(e.__a={}))[t]=ns,l=t!=(t=t.replace(Zi,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),n?e.addEventListener(t,s,l):e.removeEventListener(t,s,l));else{if(r=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!="width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Hf(e){return function(t){var n=this.__e;if(n){if(n=n[e],t[Pr]==null)t[Pr]=ns++;else if(t[Pr]<this.__a[e])return;return n(_e.event?_e.event(t):t)}}}function rs(e,t,n,o,r,l,s,a,u,d){var h,$,g,v,w,C,x,E,y,P,k,Z,I,ee,W,ne,j,A,G=t.type;if(t.constructor!==er)return null;128&n.__u&&(u=32&n.__u,h=n.__c.__z)&&(t.__u|=u,$=l=[],h.nodeType==8?a=Dr(h,l):l.push(h),a=l[0]||a),(h=_e.__b)&&h(t);e:if(typeof G=="function"){g=s.length;try{if(E=t.props,y=(h=G.prototype)&&h.render,P=(h=G.contextType)&&o[h.__c],k=h?P?P.props.value:h.__:o,(v=n.__c)?(t.__c=v,2&v.__g&&(v.__g|=1)):(y?t.__c=v=new G(E,k):(t.__c=v=new Lr(E,k),v.constructor=G,v.render=Bf),P&&P.sub(v),v.state||(v.state={}),v.__n=o,v.__g|=8,v.__h=[],v.__k=[]),y&&(v.__s||(v.__s=v.state),G.getDerivedStateFromProps&&(v.__s==v.state&&(v.__s=Gn({},v.__s)),Gn(v.__s,G.getDerivedStateFromProps(E,v.__s)))),w=v.props,C=v.state,v.__v=t,n.__c){if(E!==w&&y&&!G.getDerivedStateFromProps&&v.componentWillReceiveProps&&v.componentWillReceiveProps(E,k),t.__v==n.__v&&!(8&v.__g)||!(4&v.__g)&&v.shouldComponentUpdate&&v.shouldComponentUpdate(E,v.__s,k)===!1){t.__v!=n.__v&&(v.props=E,v.state=v.__s,v.__g&=-9),t.__e=n.__e,t.__k=n.__k,t.__k.some(function(N){N&&(N.__=t)}),Rr.push.apply(v.__h,v.__k),v.__k=[],v.__h.length&&s.push(v),a=qn(n);break e}v.componentWillUpdate&&v.componentWillUpdate(E,v.__s,k),y&&v.componentDidUpdate&&v.__h.push(function(){v.componentDidUpdate(w,C,x)})}else y&&!G.getDerivedStateFromProps&&v.componentWillMount&&v.componentWillMount(),y&&v.componentDidMount&&v.__h.push(v.componentDidMount);v.context=k,v.props=E,v.__P=e,v.__g&=-5,Z=_e.__r,I=y?1:25;do v.__g&=-9,Z&&Z(t),h=v.render(v.props,v.state=v.__s,v.context);while(8&v.__g&&--I);y&&(Rr.push.apply(v.__h,v.__k),v.__k=[]),v.state=v.__s,v.getChildContext&&(o=Gn({},o,v.getChildContext())),y&&n.__c&&v.getSnapshotBeforeUpdate&&(x=v.getSnapshotBeforeUpdate(w,C)),ee=h&&h.type===Ir&&h.key==null?h.props.children:h,E.__P&&(h=a,r=(e=E.__P).namespaceURI,u=l=null,n.props&&n.props.__P!=e&&(n.__k.some(function(N){N&&ss(N,N)}),n.__k=null),a=n.__k&&qn(n,0)),a=oa(e,ee,t,n,o,r,l,s,a,u,d),E.__P&&(t.__e=null,a=h),t.__u&=-161,$&&$.some(Wn),v.__h.length&&s.push(v),1&v.__g&&(v.__g&=-4)}catch(N){if(s.length=g,t.__v=null,u||l)if(N&&N.then){if(t.__u|=128|u,l){for(~(j=l.indexOf(a||void 0))||(j=l.length);(A=l[j-1])&&A.nodeType==8;)j--;for(;j<l.length;j++)if(A=l[j])if(l[j]=null,W){if(A==ne)break}else{if(A.nodeType!=8)break;A.data.startsWith("$s")&&(ne=Dr(W=A))}}if(!W){for(;a&&a.nodeType==8&&a.nextSibling;)a=a.nextSibling;W=a}(h=Dr(W=t.__c.__z||(t.__c.__z=W)))?(t.__e=W,a=h):t.__e=a,a=a&&a.nextSibling}else l&&l.some(Wn);else t.__e=n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(K){K&&(K.__=t)}),N&&N.then||la(t),(h=n.__c)&&h.__v!=t&&((t.__c=h).__v=t),_e.__e(N,t,n)}}else a=t.__e=Ff(n.__e,t,n,o,r,l,s,u,d,e);return(h=_e.diffed)&&h(t),a}function Dr(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function la(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(la))}function sa(e,t,n){for(var o=0;o<n.length;)ls(n[o++],n[o++],n[o++]);_e.__c&&_e.__c(t,e),e.some(function(r){try{e=r.__h,r.__h=[],e.some(function(l){l.call(r)})}catch(l){_e.__e(l,r.__v)}})}function Ff(e,t,n,o,r,l,s,a,u,d){var h,$,g,v,w,C,x,E,y=n.props||Or,P=t.props,k=t.type;if(k=="svg"?r="http://www.w3.org/2000/svg":k=="math"?r="http://www.w3.org/1998/Math/MathML":r||(r="http://www.w3.org/1999/xhtml"),l){for(h=0;h<l.length;h++)if((w=l[h])&&(k?w.localName==k:w.nodeType==3)){e=w,l[h]=null;break}}if(!e){if(E=d.ownerDocument||document,!k)return E.createTextNode(P);e=E.createElementNS(r,k,P.is?P:d),a&&(_e.__m&&_e.__m(t,l),a=!1),l=null}if(k){if(d=k=="template"&&e.content||e,l=k=="textarea"&&P.defaultValue!=null?null:l&&os.call(d.childNodes),!a&&l)for(y={},h=0;h<e.attributes.length;h++)y[(w=e.attributes[h]).name]=w.value;for(h in y)w=y[h],h=="dangerouslySetInnerHTML"?g=w:h=="children"||h in P||h=="value"&&"defaultValue"in P||h=="checked"&&"defaultChecked"in P||Ar(e,h,null,w,r);for(h in P)w=P[h],h=="children"?v=w:h=="dangerouslySetInnerHTML"?$=w:h=="value"?C=w:h=="checked"?x=w:a&&typeof w!="function"||y[h]===w||Ar(e,h,w,y[h],r);$?(a||g&&($.__html==g.__html||$.__html==e.innerHTML)||(e.innerHTML=$.__html),t.__k=[]):(g&&(e.textContent=""),(k=="foreignObject"||r=="http://www.w3.org/1998/Math/MathML"&&Of.test(k))&&(r="http://www.w3.org/1999/xhtml"),oa(d,v,t,n,o,r,l,s,l?l[0]:n.__k&&qn(n,0),a,u),l&&l.some(Wn)),a&&k!="textarea"||(h="value",k=="progress"&&C==null?e.removeAttribute(h):C==null||C===e[h]&&(k!="progress"||C)||Ar(e,h,C,y[h],r),h="checked",x!=null&&x!=e[h]&&Ar(e,h,x,y[h],r))}else y===P||a&&e.data==P||(e.data=P);return e}function ls(e,t,n,o){try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(r){_e.__e(r,n)}}function ss(e,t,n){var o,r,l,s;if(_e.unmount&&_e.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||ls(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(a){_e.__e(a,t)}o.__P=o.__n=null}if(o=e.__k)for(s=0;s<o.length;s++)o[s]&&ss(o[s],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(r=Dr(o,l=[]))&&(o==e.__e&&l.some(Wn),Wn(r),Wn(o)),Wn(e.__e)),e.__e=e.__c=e.__=null}function Bf(e,t,n){return this.constructor(e,n)}function ia(e,t){var n,o,r,l;_e.__&&_e.__(e,t),t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=Xo(Ir,{children:[e]}),r=[],l=[],rs(t,t.__k,o||Or,Or,t.namespaceURI,o?null:t.firstChild?os.call(t.childNodes):null,r,o?o.__e:t.firstChild,n,l),sa(r,t.__k,l),t.__k.props.children=null}function aa(e){function t(n){var o,r;return this.getChildContext||(o=new Set,(r={})[t.__c]=this,this.getChildContext=function(){return r},this.shouldComponentUpdate=function(l){this.props.value!=l.value&&o.forEach(function(s){s.__g|=4,ts(s)})},this.sub=function(l){o.add(l);var s=l.componentWillUnmount;l.componentWillUnmount=function(){o.delete(l),s&&s.call(l)}}),n.children}return t.__c="__cC"+Xi++,t.__=e,t.Provider=(t.Consumer=function(n,o){return n.children(o)}).contextType=t,t}_e={__e:function(e,t,n,o){for(var r,l,s;t=t.__;)if((r=t.__c)&&(t=r.__v)&&!(1&r.__g)){r.__g|=4;try{if((s=(l=r.constructor)&&l.getDerivedStateFromError)&&r.setState(l.getDerivedStateFromError(e)),r.componentDidCatch&&(r.componentDidCatch(e,o||{}),s=1),s&&8&r.__g)return void(r.__g|=2)}catch(a){e=a}}throw Nr=0,e}},Ji=0,Nf=function(e){return e!=null&&e.constructor===er},Lr.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=Gn({},this.state)),typeof e=="function"&&(e=e(Gn({},n),this.props)),e&&(Gn(n,e),this.__v&&(t&&this.__k.push(t),ts(this)))},Lr.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),ts(this))},Lr.prototype.render=Ir,En=[],Nr=0,Qi=function(e,t){return e.__v.__b-t.__v.__b},Pr=Symbol(),Zi=/(PointerCapture)$|Capture$/i,ns=0,es={},Xi=0;var $a,rt,ca,is=Object.is,Hr=0,ga=[],Fr=[],Xe=_e,ua=Xe.__r,fa=Xe.diffed,da=Xe.__c,pa=Xe.unmount;function Ao(e){var t=$a++;Xe.__h&&Xe.__h(rt,t,Hr||e),Hr=0;var n=rt.__H||(rt.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function q(e){return Hr=1,Uf(wa,e)}function Uf(e,t,n){var o,r=Ao(2);return r.t=e,r.__c||(r.__=[n?n(t):wa(void 0,t),function(l){var s=(r.__N||r.__)[0],a=r.t(s,l);is(s,a)||(r.__N=[a,r.__[1]],r.__c.setState({}))}],r.__c=rt,rt.__f||(rt.__f=!0,rt.shouldComponentUpdate=(o=rt.shouldComponentUpdate,function(l,s,a){var u=this.__H;if(!u)return!0;var d=!1,h=this.props!=l;if(u.__.some(function(g){g.__N&&(d=!0,is(g.__[0],g.__N[0])||(h=!0))}),o){var $=o.call(this,l,s,a);return d?$||h:$}return!d||h}))),r.__}function et(e,t){var n=Ao(3);!Xe.__s&&cs(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,rt.__H.__h.push(n))}function tt(e,t){var n=Ao(4);!Xe.__s&&cs(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,rt.__h.push(n))}function Ve(e){return Hr=5,Yn(function(){return{current:e}},[])}function Yn(e,t){var n=Ao(7);return cs(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function Br(e){var t=rt.context[e.__c],n=Ao(9);return n.c=e,t?(n.__==null&&(n.__=!0,t.sub(rt)),t.props.value):e.__}function _a(e){var t=Ao(10),n=q();return t.__=e,rt.componentDidCatch||(rt.componentDidCatch=function(o,r){t.__&&t.__(o,r),n[1](o)}),[n[0],function(){return n[1]()}]}function va(e){for(var t,n=[],o=function(){try{tr(t)}catch(r){e?Xe.__e(r,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw r},n.push(t))}};t=Fr.shift();)o();Fr=n}function Vf(){var e;do for(va(1);e=ga.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(tr),t.__h.some(as),t.__h=[]}catch(n){t.__h=[],Xe.__e(n,e.__v)}}while(Fr.length)}Xe.__k=va,Xe.__r=function(e){ua&&ua(e);var t=e.__c,n=t.__H;n&&(rt==t?t.__h=[]:(n.__h.some(tr),n.__h.some(as)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),rt=t,$a=0},Xe.diffed=function(e){fa&&fa(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&ha(ga.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),rt=null},Xe.__c=function(e,t){t.some(function(n){try{n.__h.some(tr),n.__h=n.__h.filter(function(o){return!o.__||as(o)})}catch(o){n.__h=[function(){throw o}]}}),da&&da(e,t)},Xe.unmount=function(e){pa&&pa(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(r){try{if(r.__P&&r.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}r.__P=n,ha(Fr.push(r))}else tr(r)}catch(l){t=l}}),o.__H=void 0,t&&Xe.__e(t,o.__v))};var ma=typeof requestAnimationFrame=="function";function zf(e){var t=function(){clearTimeout(n),ma&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=ma&&requestAnimationFrame(t)}function ha(e){e!=1&&ca==Xe.requestAnimationFrame||((ca=Xe.requestAnimationFrame)||zf)(Vf)}function tr(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function as(e){e.__c=e.__()}function cs(e,t){return!e||e.length!=t.length||t.some(function(n,o){return!is(n,e[o])})}function wa(e,t){return typeof t=="function"?t(e):t}var us=`pumphouse-token:${location.pathname}`,ba=["read","deploy","operate"],Ur={token:ps(e=>e.getItem(us))},fs=()=>{},nr=aa();function or(){return Ur.token}function Vr(e){ps(t=>t.setItem(us,e)),fs(Ur={token:e})}function Kn(e){ps(t=>t.removeItem(us)),fs(Ur={reason:e})}function ya(){let[e,t]=q(Ur);return tt(()=>{fs=t},[]),e}function ds(e){let t=Br(nr);if(e&&ba.indexOf(t.role)<ba.indexOf(e))return`needs the role ${e}; your token has the role ${t.role}`}function ps(e){try{return e(sessionStorage)}catch{return null}}var jf=1e4,Wf="The host no longer accepts your token. It was revoked or replaced.",zr=class extends Error{constructor(t,n){super(n),this.status=t}get isUnconfirmed(){return this.status===0||this.status>=500}get isTemporary(){return this.isUnconfirmed||this.status===429}};function ut(e,...t){return String.raw(e,...t.map(encodeURIComponent))}function Re(e,t){let n=new URLSearchParams(Object.entries(t).filter(([,o])=>o));return n.toString()?`${e}?${n}`:e}function Mn(e){let[t,n]=e.split("/");return ut`v1/handlers/${t}/${n}`}function Bt(e,t){return Ut("GET",e,{signal:t})}async function Ut(e,t,n={}){let{token:o=or()}=n,{status:r,text:l}=await Gf(e,t,{...n,token:o});if(r===401&&o&&o===or()&&Kn(Wf),r===204)return null;let s=qf(l);if(r<300&&s)return s;throw new zr(r,s?.detail??`unexpected answer with status ${r}`)}async function Gf(e,t,{token:n,body:o,signal:r,timeoutMs:l=jf}){let s=AbortSignal.timeout(l),a={From:"web-ui"};n&&(a.Authorization=`Bearer ${n}`),o&&(a["Content-Type"]="application/json");try{let u=await fetch(t,{method:e,headers:a,body:o&&JSON.stringify(o),cache:"no-store",signal:r?AbortSignal.any([r,s]):s});return{status:u.status,text:await u.text()}}catch{let u=s.aborted?"didn't answer in time":"can't be reached";throw new zr(0,`the host ${u}`)}}function qf(e){try{return JSON.parse(e)}catch{return null}}function Jn(){(document.querySelector("dialog[open] h2")??document.querySelector("h1"))?.focus({preventScroll:!0})}function Sa(){let e=null;addEventListener("focusin",n=>e=n.target),addEventListener("pointerdown",()=>e=null),new MutationObserver(()=>{!e||document.activeElement!==document.body||(e.isConnected?e.focus({preventScroll:!0}):Jn())}).observe(document.body,{childList:!0,subtree:!0})}var Yf=new Intl.NumberFormat("en-US",{maximumFractionDigits:1}),Kf=new Intl.NumberFormat("en-US",{notation:"compact"}),xa={hour:"2-digit",minute:"2-digit",hourCycle:"h23"},Jf={...xa,second:"2-digit"},Qf=new Intl.DateTimeFormat("en-US",xa),Zf=new Intl.DateTimeFormat("en-US",{...Jf,month:"short",day:"numeric"}),ms=["B","KiB","MiB","GiB"],F=e=>Yf.format(e),ka=e=>Kf.format(e),jr=e=>Qf.format(e),Ta=e=>Zf.format(e),cn=e=>e.reduce((t,n)=>t+n,0),Qn=e=>e.slice(0,12),yt=e=>e.charAt(0).toUpperCase()+e.slice(1);function Ae(e,t,n=`${t}s`){return`${F(e)} ${e===1?t:n}`}function $t(e){return Ae(e,"dead letter")}function Wr(e){return e>0&&e<.1?"<0.1/s":`${F(e<10?e:Math.round(e))}/s`}function Zn(e){return e<120?`${Math.max(0,Math.floor(e))} s`:e<7200?`${Math.floor(e/60)} min`:`${F(Math.floor(e/3600))} h`}function hs(e){return e>=1?`${F(e)} s`:`${(1e3*e).toFixed(e<.01?2:0)} ms`}function An(e){let t=Math.max(0,ms.findLastIndex((n,o)=>e>=1024**o));return`${F(e/1024**t)} ${ms[t]}`}function Ca(e){let[,t,n]=e.match(/^([\d.]+) ?(B|[KMG]iB)$/)??[];return t*1024**ms.indexOf(n)}function Ea(e,t){if(e.length<=t)return e;let n=Math.floor(t/2),o=rr(e,e.length-n);return`${e.slice(0,rr(e,n))}\u2026${e.slice(o)}`}function rr(e,t){return e.codePointAt(t-1)>65535?t-1:t}var Aa=function(e,t,n,o){var r;t[0]=0;for(var l=1;l<t.length;l++){var s=t[l++],a=t[l]?(t[0]|=s?1:2,n[t[l++]]):t[++l];s===3?o[0]=a:s===4?o[1]=Object.assign(o[1]||{},a):s===5?(o[1]=o[1]||{})[t[++l]]=a:s===6?o[1][t[++l]]+=a+"":s?(r=e.apply(a,Aa(e,a,n,["",null])),o.push(r),a[0]?t[0]|=2:(t[l-2]=0,t[l]=r)):o.push(a)}return o},Ma=new Map;function Pa(e){var t=Ma.get(this);return t||(t=new Map,Ma.set(this,t)),(t=Aa(this,t.get(e)||(t.set(e,t=(function(n){for(var o,r,l=1,s="",a="",u=[0],d=function(g){l===1&&(g||(s=s.replace(/^\s*\n\s*|\s*\n\s*$/g,"")))?u.push(0,g,s):l===3&&(g||s)?(u.push(3,g,s),l=2):l===2&&s==="..."&&g?u.push(4,g,0):l===2&&s&&!g?u.push(5,0,!0,s):l>=5&&((s||!g&&l===5)&&(u.push(l,0,s,r),l=6),g&&(u.push(l,g,0,r),l=6)),s=""},h=0;h<n.length;h++){h&&(l===1&&d(),d(h));for(var $=0;$<n[h].length;$++)o=n[h][$],l===1?o==="<"?(d(),u=[u],l=3):s+=o:l===4?s==="--"&&o===">"?(l=1,s=""):s=o+s[0]:a?o===a?a="":s+=o:o==='"'||o==="'"?a=o:o===">"?(d(),l=1):l&&(o==="="?(l=5,r=s,s=""):o==="/"&&(l<5||n[h][$+1]===">")?(d(),l===3&&(u=u[0]),l=u,(u=u[0]).push(2,0,l),l=0):o===" "||o==="	"||o===`
`||o==="\r"?(d(),l=2):s+=o),l===3&&s==="!--"&&(l=4,u=u[0])}return d(),u})(e)),t),arguments,[])).length>1?t:t[0]}var c=Pa.bind(ta);function Pn(e){return e.endsWith("/*")}function Vt(e){return e.split("/")[0]}function gn({handler:e,handlers:t}){return Pn(e)?t.map(n=>n.handler):[e]}function Po(e){return Vt(e)==="*"}function Gr({name:e}){return e.includes("@")}function Qt({subscriptions:e}){return e.some(t=>Po(t.handler))}function qr(e){return Qt(e)?e.subscriptions.filter(t=>!Gr(t)):e.subscriptions}function La(e,t){if(!Qt(t))return e;let n=new Set(t.handlers.map(r=>Vt(r.name)));for(let r of t.subscriptions)Gr(r)?n.delete(Vt(r.handler)):n.add(Vt(r.handler));let o=({tenant:r,handler:l})=>!(r||l)||n.has(r??Vt(l));return e.toSorted((r,l)=>o(l)-o(r))}var Da=2e3,At=5e3,Kr=300,Xf=6e3,ed=3,Yr=new Set;function _n(){Yr.forEach(e=>e.restart())}document.addEventListener("visibilitychange",()=>{document.hidden||Yr.forEach(e=>e.wake())});function pe(e,{intervalMs:t=Da,load:n,keepsData:o}={}){let[r,l]=q({}),s=Ve();return s.current=n??(a=>Bt(e,a)),et(()=>{if(!e)return;let a=new $s((u,d)=>s.current(u,d),t,u=>l(d=>({...d.address===e||o?d:{},...u,address:e})));return Yr.add(a),a.restart(),()=>{Yr.delete(a),a.stop()}},[e,t]),r.address===e||o?r:{}}function Na({data:e,error:t,staleAt:n}){return!!e&&!t&&Date.now()<n}function Jr(){let[,e]=q();et(()=>{let t=()=>document.hidden||e(Date.now()),n=setInterval(t,1e3);return document.addEventListener("visibilitychange",t),()=>{clearInterval(n),document.removeEventListener("visibilitychange",t)}},[])}var $s=class{#t;#n;#o;#e=!1;constructor(t,n,o){Object.assign(this,{load:t,intervalMs:n,onChange:o})}stop(){clearTimeout(this.#t),this.#n?.abort()}wake(){this.#e&&this.restart()}async restart(){this.stop();let{signal:t}=this.#n=new AbortController,n=Date.now();this.#e=!1;try{let o=await this.load(t,this.#o);t.aborted||this.#l(o,Date.now()-n)}catch(o){t.aborted||this.#s(o)}}#l(t,n){let o=Math.max(this.intervalMs,n*ed),r=Date.now();this.#o=t,this.onChange({data:t,error:null,updatedAt:r,staleAt:r+o+Xf}),this.intervalMs&&this.#r(o)}#s(t){this.onChange({error:t}),(this.intervalMs||t.isTemporary)&&this.#r(Da)}#r(t){this.#t=setTimeout(()=>{this.#e=document.hidden,this.#e||this.restart()},t)}};var Q={overview:"#/",groups:(e={})=>Re("#/dead-letters",e),list:e=>Re("#/dead-letters/list",e),deadLetter:(e,t)=>Re(ut`#/dead-letters/${e}`,t),handlers:"#/handlers",handler:e=>`#/handlers/${e.split("/").map(encodeURIComponent).join("/")}`,tenants:e=>Re("#/tenants",{search:e}),tenant:e=>ut`#/tenants/${e}`};function Oa(){let[e,t]=q(location.hash);tt(()=>{let l=()=>t(location.hash);return addEventListener("hashchange",l),()=>removeEventListener("hashchange",l)},[]);let[,n,o]=e.match(/^#?\/?([^?]*)\??(.*)$/s),r=n.split("/").filter(Boolean).map(Ra);return{path:n,segments:r,query:new URLSearchParams(o)}}function gs(){if(!location.hash.startsWith("#code="))return null;let e=Ra(location.hash.slice(6));return history.replaceState(null,"",Q.overview),e}function Ra(e){try{return decodeURIComponent(e)}catch{return e}}var Qr=/((?:(?![ \n\t])[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800])+)/u,td=/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;function Ia(e){return Array.from(e,t=>`\\u{${t.codePointAt(0).toString(16)}}`).join("")}function lr(e){return new TextEncoder().encode(e)}function Ha(e){if(e.body_base64==null)return lr(e.body??"");let t=atob(e.body_base64);return new Uint8Array(t.length).map((n,o)=>t.charCodeAt(o))}function Fa(e){return btoa(Array.from(e,t=>String.fromCharCode(t)).join(""))}function _s(e){return e.toString(16).padStart(2,"0")}function Ba(e,t,n){let o=l=>l>=32&&l<127?String.fromCharCode(l):".",r=[];for(let l=t;l<Math.min(n,e.length);l+=16){let s=Array.from(e.subarray(l,l+16)),a=s.map(_s).join(" ").padEnd(48);r.push(`${l.toString(16).padStart(8,"0")}  ${a} ${s.map(o).join("")}`)}return r.join(`
`)}function sr(e){try{return JSON.parse(e),!0}catch{return!1}}function Ua(e){let t=0,n=o=>`
${"  ".repeat(Math.min(t+=o,16))}`;return e.replace(td,o=>o==="{"||o==="["?o+n(1):o==="}"||o==="]"?n(-1)+o:o===","?o+n(0):o===":"?": ":o.trim())}function Zr(e,t){let n=URL.createObjectURL(new Blob(t,{type:"application/octet-stream"}));Object.assign(document.createElement("a"),{href:n,download:e}).click(),setTimeout(()=>URL.revokeObjectURL(n),6e4)}var nd={ok:"M6 10.3l2.8 2.7L14 7.5",error:"M10 5.5v5.2M10 14.2v.1",warning:"M10 5.5v5.2M10 14.2v.1",info:"M10 9.3v5.2M10 5.8v.1",unknown:"M6 10h.1M10 10h.1M14 10h.1"};function L({value:e,max:t=4e3}){let n=Ea(e,t).split(Qr),o=r=>c`<span class="escape">${Ia(r)}</span>`;return c`<bdi dir="ltr">${n.map((r,l)=>l%2?o(r):r)}</bdi>`}function vn({level:e}){return c`<svg class="icon ${e}" viewBox="0 0 20 20" aria-hidden="true">
    <circle cx="10" cy="10" r="10" />
    <path d=${nd[e]} />
  </svg>`}function St({level:e="unknown",children:t}){return c`<span class="badge ${e}">${t}</span>`}function gt({value:e}){return e==null?c`<span class="muted" title="Unknown">–</span>`:c`<span class=${e===0?"muted":""}>${F(e)}</span>`}function lt({value:e}){let t=Date.parse(e),n=Number.isNaN(t)?e:Ta(t);return c`<time datetime=${e} title=${e}>${n}</time>`}function st({digest:e}){return c`<code title=${e}><${L} value=${Qn(e)} /></code>`}function un({name:e}){return Pn(e)?c`<span class="muted">no handler (<${L} value=${Vt(e)} max=${140} />)</span>`:Po(e)?c`<span class="muted"><${L} value=${e} max=${140} /> (shared)</span>`:c`<a href=${Q.handler(e)}><${L} value=${e} max=${140} /></a>`}function X({kind:e="",needs:t,isDisabled:n,onClick:o,label:r,hint:l,type:s="button",children:a}){let u=ds(t),d=!!(u||n),h=$=>$.detail>1&&!!(t||e.includes("primary"));return c`<button
    type=${s}
    class="button ${e}"
    aria-label=${r}
    aria-disabled=${d?"true":void 0}
    title=${u?`This ${u}.`:l}
    onClick=${$=>d||h($)?$.preventDefault():o?.()}
  >${a}</button>`}function fn({needs:e,action:t}){let n=ds(e);return n&&c`<p class="note">${t} ${n}.</p>`}function it({text:e}){let[t,n]=q(!1),o=()=>navigator.clipboard.writeText(e).then(()=>n(!0),()=>{});return et(()=>n(!1),[e]),c`<div class="command">
    <code>${e}</code>
    ${navigator.clipboard&&c`<${X} kind="quiet small" onClick=${o}>${t?"Copied":"Copy"}<//>`}
  </div>`}function ve({level:e="info",action:t,children:n}){return c`<div class="notice ${e}" role=${e==="error"?"alert":void 0}>
    <${vn} level=${e} />
    <div class="grow">${n}</div>
    ${t}
  </div>`}function ze({error:e,title:t}){if(!e)return null;let n=t?`${t}: ${e.message}`:yt(e.message);return c`<${ve} level="error"><${L} value=${n} /><//>`}function Pe({title:e,children:t}){return c`<div class="empty">
    <strong>${e}</strong>${t&&c`<p>${t}</p>`}
  </div>`}function Ie({result:{data:e,error:t},what:n,children:o}){let r=e&&t?.status===0?null:t;return c`
    <${ze} error=${r} title="Can't ${e?"update":"load"} ${n}" />
    ${e?o(e):!t&&c`<p class="empty loading">Loading ${n}…</p>`}
  `}function at({title:e,heading:t=e,parents:n=[],subtitle:o,children:r}){return ir(e),c`<div class="page-header">
    <div class="grow">
      ${n.length>0&&c`<nav class="breadcrumbs" aria-label="Breadcrumbs">
          ${n.map(([l,s])=>c`<a href=${s}>${l}</a>`)}
        </nav>`}
      <h1 tabindex="-1">${t}</h1>
      ${o&&c`<p class="subtitle">${o}</p>`}
    </div>
    <div class="actions">${r}</div>
  </div>`}function ir(e){et(()=>{document.title=`${e} \xB7 Pumphouse`},[e])}function me({title:e,tools:t,children:n}){return c`<section class="card" aria-label=${e}>
    <div class="card-header">
      <h2>${e}</h2>
      <div class="actions">${t}</div>
    </div>
    ${n}
  </section>`}function Xn({rows:e,kind:t="facts"}){let n=l=>typeof l=="string"?c`<${L} value=${l} />`:l,o=([l,s])=>c`<div><dt>${n(l)}</dt><dd>${n(s)}</dd></div>`,r=e.filter(([,l])=>l!=null&&l!==!1);return c`<dl class=${t}>
    ${r.map(o)}
  </dl>`}function dn({label:e,value:t,onInput:n}){return c`<input
    type="search"
    aria-label=${e}
    placeholder=${e}
    value=${t}
    onInput=${o=>n(o.target.value)}
  />`}var od=["group","handler","subscription","reason","search","text","since","missing"],ar=new Map([["1h",{label:"Last hour",hours:1}],["24h",{label:"Last 24 hours",hours:24}],["7d",{label:"Last 7 days",hours:168}]]);function Va(e){let t=Object.fromEntries(od.filter(n=>e.get(n)?.trim()).map(n=>[n,e.get(n)]));return ar.has(t.since)||delete t.since,t.missing==="true"?t.missing=!0:delete t.missing,t}function Xr(e){if(!e.since)return e;let t=new Date(Date.now()-ar.get(e.since).hours*36e5);return{...e,since:t.toISOString()}}function zt(e,t={},n=[]){let o=Object.entries(t).flatMap(([a,u])=>[u].flat().map(d=>[a,d])).filter(([,a])=>a).map(rd),r=n.map(ws),s=n.some(a=>a.startsWith("-"))?[...o,"--",...r]:[...r,...o];return["pumphouse",e,...s].join(" ")}function za(e){return["pumphouse",...e.map(ws)].join(" ")}function el(e,{ids:t,...n},o={}){let r=!t&&vs(n);return zt(`dead-letters ${e}`,{...n,all:r,...o},t)}function vs(e){return Object.keys(e).every(t=>t==="missing")}function rd([e,t]){if(t===!0)return`--${e}`;let n=String(t);return`--${e}${n.startsWith("-")?"=":" "}${ws(n)}`}function ws(e){return/^[\w./:-]+$/.test(e)?e:Qr.test(e)||/[\n\t]/.test(e)?`$'${Array.from(lr(e),t=>`\\x${_s(t)}`).join("")}'`:`'${e.replace(/['\\]/g,"'\\$&'")}'`}var cr=1e5,ld=500,sd=2e3,id=1e3,ad=["failed","unknown","duplicate","not-found","not-removed"],ja=4,cd=512*1024*1024,bs=new Set;function Lo(){return{selected:0,finished:0,read:0,...{planned:[],failures:[],errors:[],totals:new Map}}}function ys(e){return Ut("DELETE",ut`v1/jobs/${e}`)}async function ol(e,t,n){let o=await Ut("POST",`v1/dead-letters/${e}?wait_ms=0`,{body:t});return Ss(o,n)}async function Ss(e,t){let n={...Lo(),jobId:e.id},o=!1;for(;e.results&&fd(n,e),!e.done;){t.onProgress({...n}),t.cancel.aborted&&!o&&(await tl(()=>ys(e.id),n,t),o=!0),t.leave.throwIfAborted();let r=Re(ut`v1/jobs/${e.id}`,{wait_ms:ld,after:e.next});e=await tl(()=>Bt(r),n,t)}return t.leave.aborted||bs.add(e.id),n}async function Wa(e,t){let n=Lo(),o=new Map,r="";for(;r!=null&&n.planned.length<=cr;){t.leave.throwIfAborted();let l=Re("v1/dead-letters",{...e,limit:id,after:r}),s=await tl(()=>Bt(l),n,t);Object.entries(s.withheld).forEach(([a,u])=>o.set(a,u));for(let{id:a}of s.entries.filter(u=>!o.has(u.id)))nl(n,{id:a,result:"planned",detail:"to save it in a file"});t.onProgress({...n}),r=s.next}return o.forEach((l,s)=>nl(n,{id:s,result:"failed",detail:l})),n}async function xs(e,t){let n={...Lo(),selected:e.length},o=[],r=0;for(let l=0;l<e.length&&r<cd;l+=ja){let s=e.slice(l,l+ja),a=await Promise.all(s.map(u=>ud(u,n,t)));if(t.cancel.aborted)return{...Lo(),isCancelled:!0};for(let{line:u,...d}of a)nl(n,d),u&&o.push(u),r+=u?.length??0;t.onProgress({...n})}return n.finished<e.length&&(n.errors=[`the file is full at ${An(r)}; use the command to save all`]),o.length>0&&Zr("dead-letters.json",o),n}async function ud(e,t,n){try{let o=()=>Bt(ut`v1/dead-letters/${e}`),{message:r}=await tl(o,t,{...n,leave:n.cancel});return{id:e,result:"saved",line:`${JSON.stringify(r)}
`}}catch(o){return{id:e,result:o.status===404?"not-found":"failed",detail:o.message}}}async function tl(e,t,n){for(;;)try{return await e()}catch(o){if(!o.isTemporary||n.leave.aborted)throw o;n.onProgress({...t,interruption:o.message}),await new Promise(r=>setTimeout(r,sd))}}function fd(e,t){t.results.forEach(s=>nl(e,s));let{selected:n,finished:o,read:r,errors:l}=t;Object.assign(e,{selected:n,finished:o,read:r,errors:l}),Object.assign(e,{waitingFor:t.waiting_for,isCancelled:t.cancelled})}function nl(e,t){e.finished+=1,e.totals.set(t.result,(e.totals.get(t.result)??0)+1),t.result==="planned"&&e.planned.push(t),ad.includes(t.result)&&e.failures.push(t)}function Ga(e){return e?.destinations.filter(n=>n.is_configured&&n.depth==null)?.map(n=>n.name)??[]}function qa(e){let t=new Map;for(let{name:n,warnings:o=[]}of e)for(let r of o)t.set(r,[...t.get(r)??[],n]);return[...t].map(([n,o])=>`${o.join(", ")}: ${n}`)}function Ya(e,t){return e&&Object.hasOwn(e.subscriptions,t)?e.subscriptions[t]:null}function ks(e){return e.healthy&&e.condition==="running"}function Do(e){return e.condition==="paused"}function Ka({digest:e,component:t,compiling:n,problem:o}){return!(e||t||n||o)}function eo({title:e,onClose:t,children:n}){let o=Ve();tt(()=>{let l=document.activeElement;return o.current.showModal(),Jn(),()=>queueMicrotask(()=>l.isConnected?l.focus():Jn())},[]);let r=l=>{l.target===o.current&&t()};return c`<dialog
    ref=${o}
    aria-labelledby="dialog-title"
    onCancel=${r}
    onClose=${r}
  >
    <h2 id="dialog-title" tabindex="-1">${e}</h2>
    ${n}
  </dialog>`}var dd=256*1024,Ja=16*1024*1024;function Qa({action:{message:e,draft:t},...n}){return c`<${Xa} read=${async({elements:r})=>({body_base64:Fa(await hd(r.body))})} ...${n}>
    <${md} original=${e.body} draft=${t} />
  <//>`}function Za({status:e,...t}){return c`<${Xa} read=${o=>({to:o.elements.to.value||void 0,to_handlers:new FormData(o).getAll("handler")})} ...${t}>
    <${pd} subscriptions=${e.subscriptions} />
  <//>`}function Xa({read:e,onSubmit:t,onClose:n,children:o}){let[r,l]=q(null);async function s(a){a.preventDefault();try{t(await e(a.target))}catch(u){l(u)}}return c`<form class="stack" onSubmit=${s}>
    ${o}
    <${ze} error=${r} />
    <div class="dialog-actions">
      <${X} onClick=${n}>Cancel<//>
      <${X} type="submit" kind="primary">Preview<//>
    </div>
  </form>`}function pd({subscriptions:e}){let[t,n]=q(""),o=e.filter(({name:r})=>r===t).flatMap(gn);return c`
    <label class="field">
      Subscription for dead letters that name none, or one that no longer exists
      <select name="to" onChange=${r=>n(r.target.value)}>
        <option value="">Leave them out</option>
        ${e.map(({name:r})=>c`<option value=${r}>${r}</option>`)}
      </select>
    </label>
    ${o.length===1&&c`<input type="hidden" name="handler" value=${o[0]} />`}
    ${o.length>1&&c`<div key=${t} class="stack tight" role="group" aria-labelledby="to-handlers">
        <p id="to-handlers">Handlers that haven't handled them yet</p>
        ${o.map(r=>c`<label><input type="checkbox" name="handler" value=${r} /> ${r}</label>`)}
      </div>`}
  `}function md({original:e,draft:t}){let[n,o]=q(t.current);if(t.current=n,e==null||e.length>dd||e.includes("\r"))return c`
      <p>
        This body is binary, is large, or has carriage returns, so the page can't edit it exactly.
        Download it, correct it, and choose the file.
      </p>
      <label class="field">Corrected body<input name="body" type="file" required /></label>
    `;let r=sr(e)&&!sr(n);return c`
    <label class="field" for="corrected-body">Corrected body</label>
    <textarea
      id="corrected-body"
      name="body"
      rows="10"
      spellcheck=${!1}
      value=${n}
      onInput=${l=>o(l.target.value)}
    />
    ${n!==e&&c`<div><${X} kind="small" onClick=${()=>o(e)}>Restore the original<//></div>`}
    <p class="note" role="status">
      ${r?"The original was valid JSON, but this isn't.":"The headers stay the same."}
    </p>
  `}async function hd(e){if(!e.files)return lr(e.value);let[t]=e.files;if(t.size>Ja)throw new Error(`the file is larger than ${An(Ja)}`);return new Uint8Array(await t.arrayBuffer())}var ec=new Map;function to(e,t){let[n,o]=q(ec.get(e)??t);function r(l){e!==null&&ec.set(e,l),o(l)}return[n,r]}function He({label:e,columns:t,rows:n,rowKey:o,isNested:r}){let l=({title:u,kind:d=""})=>c`<th scope="col" class=${d}>
      <span class=${d.includes("control")?"visually-hidden":""}>${u}</span>
    </th>`,s=u=>t.map(({title:d,kind:h,cell:$})=>c`<td class=${h} data-title=${d}>${$(u)}</td>`),a=u=>c`<tr key=${o(u)} class=${r?.(u)?"nested":void 0}>${s(u)}</tr>`;return c`<table aria-label=${e}>
    <thead><tr>${t.map(l)}</tr></thead>
    <tbody>${n.map(a)}</tbody>
  </table>`}function xt(e,t,{pageSize:n=25,isTemporary:o}={}){let[r,l]=to(o?null:`${location.hash} ${t}`,0),s=Math.max(0,Math.ceil(e.length/n)-1),a=Math.min(r,s),u=a*n,d=e.slice(u,u+n),h=c`<${no}
    label=${t}
    text="${F(u+1)}–${F(u+d.length)} of ${F(e.length)}"
    onPrevious=${a>0&&(()=>l(a-1))}
    onNext=${a<s&&(()=>l(a+1))}
  />`;return{rows:d,pager:h,reset:()=>l(0)}}function rl(e,t,n){let[o,r]=to(`${location.hash} search of ${t}`,""),l=o.trim().toLowerCase(),s=e.filter($=>n($).some(g=>g.toLowerCase().includes(l))),{rows:a,pager:u,reset:d}=xt(s,t),h=$=>{r($),d()};return{rows:a,pager:u,search:{label:`Search ${t}`,value:o,onInput:h}}}function no({label:e,text:t,onPrevious:n,onNext:o}){return!n&&!o?null:c`<nav class="pager" aria-label="Pages of ${e}">
    <span class="grow muted">${t}</span>
    <${X} kind="small" isDisabled=${!n} onClick=${n}>Previous<//>
    <${X} kind="small" isDisabled=${!o} onClick=${o}>Next<//>
  </nav>`}var $d=5;function ll({label:e,progress:t}){let{selected:n,finished:o,read:r,waitingFor:l,failures:s,interruption:a}=t,u=[n>0&&`${F(o)} of ${F(n)} done`,n===0&&o>0&&`${F(o)} found`,s.length>0&&Ae(s.length,"failure"),r>0&&`${F(r)} received from the broker`,l&&`waiting for ${l}`];return c`<div class="stack tight">
    <p class="lead" role="status">${e}…</p>
    <${Ts} label=${e} finished=${o} selected=${n} />
    <p class="muted"><${L} value=${u.filter(Boolean).join(" \xB7 ")||"Starting"} /></p>
    ${a&&c`<${ve} level="warning">
        <${L} value="Connection lost: ${a}. The page keeps trying." />
      <//>`}
  </div>`}function Ts({label:e,finished:t,selected:n}){return n===0?c`<progress key="unknown" aria-label=${e} />`:c`<progress aria-label=${e} max=${n} value=${t} />`}function Cs({task:{progress:e,error:t,continues:n},name:o}){let{totals:r,failures:l,errors:s,isCancelled:a,read:u}=e,d=Array.from(r,([C,x])=>`${F(x)} ${C}`),h=o==="scan"?`${$t(u)} read`:"nothing was done",$=d.join(", ")||h;if(t){let C=n&&(t.isUnconfirmed||e.jobId);return c`
      <${ze}
        error=${t}
        title=${C?"The result is unknown":"The host refused it"}
      />
      ${d.length>0&&c`<p>Until then: ${$}.</p>`}
      ${C&&c`<p>The job may still run. It is safe to repeat the action.</p>`}
      <${ur} progress=${e} />
    `}let g=l.length>0||s.length>0;return c`
    <p class="lead" role="status"><${vn} level=${a?"warning":g?"error":"ok"} />${a?"Cancelled":g?"Ended with problems":"Done"}: ${$}</p>
    <${ur} progress=${e} />
  `}function ur({progress:{errors:e,failures:t},title:n="Failures"}){return c`
    ${e.map(o=>c`<${ve} level="warning"><${L} value=${o} /><//>`)}
    ${t.length>0&&c`<h3>${n} (${F(t.length)})</h3>
      <${Es} label="failures" reports=${t} />`}
  `}function Es({label:e,reports:t}){let{rows:n,pager:o}=xt(t,e,{pageSize:$d,isTemporary:!0}),r=({result:l,detail:s})=>`${l}${l==="planned"?"":":"} ${s}`;return c`<div class="reports">
    <ul aria-label=${e}>
      ${n.map(l=>c`<li>
          <code><${L} value=${l.id} /></code>
          <span><${L} value=${r(l)} max=${600} /></span>
        </li>`)}
    </ul>
    ${o}
  </div>`}var gd=1e6,Ms={redrive:{title:"Redrive dead letters",verb:"redrive",effect:"Each goes back to its handler, and is removed once the handler has confirmed it."},correct:{title:"Correct and redrive",verb:"redrive",effect:"The handler gets the corrected body. After an ack, the dead letter is removed."},discard:{title:"Discard dead letters",verb:"discard",effect:"Discarding removes them permanently. You can't undo it."},save:{title:"Save dead letters",verb:"save",effect:"They stay where they are. The file has one message a line, like the output of the command."},scan:{title:"Scan the destinations"}};function tc({action:e,status:t,onClose:n}){let[{form:o,options:r},l]=q({form:e.message&&Qa,options:{}}),s=()=>{n(),_n()},a=$=>l({options:{...r,...$}}),u=()=>"to"in r||l({form:Za,options:r}),d={action:e,status:t,onClose:s},h=c`<${wd} options=${r} onMissingTarget=${u} ...${d} />`;return e.jobId||e.name==="scan"?h=c`<${_d} ...${d} />`:o&&(h=c`<${o} onSubmit=${a} ...${d} />`),c`<${eo} title=${Ms[e.name].title} onClose=${s}>${h}<//>`}function sl(){let[e,t]=q(null),n=Ve();et(()=>()=>n.current?.abort(),[]);async function o(r,{continues:l=!1}={}){let s=new AbortController;n.current=new AbortController;let{signal:a}=n.current;l||(a.onabort=()=>s.abort());let u=h=>a.aborted||t($=>({...$,...h})),d=()=>{s.abort(),u({isCancelling:!0})};t({progress:Lo(),continues:l,onCancel:d});try{u({progress:await r({onProgress:$=>u({progress:$}),cancel:s.signal,leave:a}),isDone:!0})}catch(h){u({error:h,isDone:!0})}l&&_n()}return[e,o]}function _d({action:{name:e,jobId:t},onClose:n}){let[o,r]=sl();tt(()=>{r(a=>t?Ss({id:t},a):ol("scan",{},a),{continues:!0})},[]);let l=e==="scan"&&zt("dead-letters",{scan:!0});return o&&c`<${nc} task=${o} name=${e} equivalent=${l} onClose=${n} />`}var vd=({detail:e})=>/\s--to(-handler)? /.test(e);function wd({action:{name:e,filter:t},status:n,options:o,onMissingTarget:r,onClose:l}){let[s,a]=sl(),[u,d]=sl(),[h,$]=q(""),{verb:g}=Ms[e];tt(()=>{let x={filter:t,all:vs(t),dry_run:!0,...o};a(E=>g==="save"?Wa(t,E):ol(g,x,E))},[]),tt(()=>{s?.isDone&&s.progress.failures.some(vd)&&r()},[s?.isDone]);function v(x){if(g==="save")return d(y=>xs(x,y));let E={filter:{...t,ids:x},...o,...h&&{rate:Number(h)}};d(y=>ol(g,E,y),{continues:!0})}let w=el(g==="save"?"export":g,t,{to:o.to,"to-handler":o.to_handlers,rate:h&&Number(h),"with-body":e==="correct"&&"corrected.json"}),C={name:e,equivalent:w,onClose:l};return u?c`<${nc} task=${u} ...${C} />`:s?.isDone&&!s.error&&!s.progress.isCancelled?c`<${bd}
      progress=${s.progress}
      status=${n}
      rate=${h}
      onRate=${$}
      onConfirm=${v}
      ...${C}
    />`:c`
    <${ze} error=${s?.error} title="The preview failed" />
    ${s?.progress.isCancelled&&c`<${ve}>The preview was cancelled.<//>`}
    ${s&&!s.isDone&&c`<${ll} label="Preparing the preview" progress=${s.progress} />`}
    <p class="muted">Nothing changes until you confirm.</p>
    <div class="dialog-actions"><${X} onClick=${l}>Cancel<//></div>
  `}function bd({name:e,progress:t,status:n,equivalent:o,rate:r,onRate:l,onConfirm:s,onClose:a}){let[u,d]=sl(),{verb:h,effect:$}=Ms[e],g=t.planned.slice(0,cr),v=g.map(E=>E.id),w=u&&!u.isDone;if(v.length===0)return c`
      <p class="lead" role="status">There is nothing to ${h}.</p>
      <${ur} progress=${t} />
      <div class="dialog-actions"><${X} onClick=${a}>Close<//></div>
    `;let C=E=>{E.preventDefault(),s(v)},x=()=>d(E=>xs(v,E));return c`<form class="stack" onSubmit=${C}>
    <div role="status">
      <p class="lead">This will ${h} ${$t(v.length)}.</p>
      <p class="muted">${$}</p>
    </div>
    ${t.planned.length>cr&&c`<${ve}>More match. One action takes ${F(cr)}; repeat it for the rest.<//>`}
    ${h==="redrive"&&c`<${yd} planned=${g} status=${n} />`}
    <${Es} label="planned dead letters" reports=${g} />
    <${ur} progress=${t} title="Left out" />
    ${e==="redrive"&&v.length>1&&c`<${Sd} rate=${r} onRate=${l} />`}
    ${w&&c`<${ll} label="Saving" progress=${u.progress} />`}
    ${u?.isDone&&c`<${Cs} task=${u} name="save" />`}
    <${it} text=${o} />
    <div class="dialog-actions">
      <${X} onClick=${a}>Cancel<//>
      ${h==="discard"&&c`<${X} isDisabled=${w} onClick=${x}>Save a copy<//>`}
      <${X}
        type="submit"
        kind=${h==="discard"?"primary danger":"primary"}
        isDisabled=${w}
      >
        ${yt(h)} ${$t(v.length)}
      <//>
    </div>
  </form>`}function yd({planned:e,status:t}){let n=new Set(e.flatMap(({detail:l})=>l.split(/[ ,]/))),o=l=>gn(l).some(s=>n.has(s)),r=t.subscriptions.filter(l=>Do(l)&&o(l)).map(l=>l.name);return r.length===0?null:c`<${ve} level="warning">
    <${L} value=${r.join(", ")} max=${300} /> is paused, but its handler still runs for a redrive.
  <//>`}function Sd({rate:e,onRate:t}){return c`<label class="field inline">
    Maximum rate per second
    <input
      type="number"
      min="1"
      max=${gd}
      placeholder="No limit"
      value=${e}
      onInput=${n=>t(n.target.value)}
    />
  </label>`}function nc({task:e,name:t,equivalent:n,onClose:o}){let{progress:r,isDone:l,isCancelling:s,continues:a,onCancel:u}=e,d=s?"Finishing the messages in progress":"In progress";return c`
    ${l&&c`<${Cs} task=${e} name=${t} />`}
    ${!l&&c`<${ll} label=${d} progress=${r} />`}
    ${!l&&a&&c`<p class="muted">The job continues if you close this dialog or the tab.</p>`}
    ${n&&c`<${it} text=${n} />`}
    <div class="dialog-actions">
      ${!l&&c`<${X} isDisabled=${s} onClick=${u}>
          ${a?"Cancel job":"Cancel"}
        <//>`}
      ${(l||a)&&c`<${X} onClick=${o}>Close<//>`}
    </div>
  `}var xd=["unacceptable","delivery-error","none"],oc=3;function fr(e,t,n={}){let o=l=>Re(e,{...l,...n}),r=l=>Bt(o(Xr(t)),l);return pe(o(t),{intervalMs:At,load:r})}function il({filter:e,link:t,status:n}){let o=d=>location.replace(t({...e,...d})),[r,l]=q(e.search??"");et(()=>l(e.search??""),[e.search]),et(()=>{if(r===(e.search??""))return;let d=setTimeout(()=>o({search:r}),Kr);return()=>clearTimeout(d)},[r,t(e)]);let s=(d,h)=>[...new Set([...h,e[d]])].filter(Boolean),a=(d,h,$,g,v=w=>w)=>c`<select
      aria-label=${h}
      value=${e[d]??""}
      onChange=${w=>o({[d]:w.target.value})}
    >
      <option value="">${$}</option>
      ${s(d,g).map(w=>c`<option value=${w}>${v(w)}</option>`)}
    </select>`,u=(d,h)=>e[d]&&c`<a class="chip" href=${t({...e,[d]:null})} title="Remove this filter">
      <${L} value=${h} max=${80} /><span aria-hidden="true">×</span>
    </a>`;return c`<div class="filters" role="search" aria-label="Dead letters">
    <${dn} label="Search ids, bodies, headers and errors" value=${r} onInput=${l} />
    ${a("subscription","Subscription","All subscriptions",qr(n).map(d=>d.name))}
    ${a("reason","Reason","Any reason",xd)}
    ${a("since","Time of rejection","Any time",ar.keys(),Td)}
    ${u("group",`Group ${e.group}`)}
    ${u("handler",kd(e.handler))}
    ${u("text",`Error has ${e.text}`)}
    ${u("missing","Only in the index")}
  </div>`}function oo({scope:e="",filter:t,onAction:n}){let o=(r,l,s)=>c`<${X} kind=${l} needs=${s} onClick=${()=>n({name:r,filter:t})}>
      ${`${yt(r)} ${e}`.trim()}
    <//>`;return[o("save"),o("discard","danger","operate"),o("redrive","primary","operate")]}function lc({destinations:e,has_hidden:t}){return!t&&e.every(n=>!n.is_configured||n.depth===n.indexed)}function al({summary:e,filter:t,onAction:n}){if(!e)return null;if(t.missing)return c`<${ve}>
      Only the index still has these copies. The broker has dropped the messages, or another host
      or program has removed them, maybe after a redrive.
    <//>`;let o=e.destinations.filter(u=>u.is_configured&&u.depth!==u.indexed),r=e.destinations.filter(u=>u.missing>0),l=o.some(u=>u.depth>u.indexed)?"warning":"info",s=c`<${X}
    kind="small"
    needs="operate"
    onClick=${()=>n({name:"scan"})}
  >
    Scan
  <//>`,a=c`<a class="button small" href=${Q.groups({missing:!0})}>
    Show copies
  </a>`;return c`
    ${e.has_hidden&&c`<${As} />`}
    ${o.length>0&&c`<${ve} level=${l} action=${s}>
        <strong>This list may be incomplete.</strong> A scan reads the destinations.
        <${rc} destinations=${o} describe=${Cd} />
      <//>`}
    ${r.length>0&&c`<${ve} action=${a}>
        <strong>The index has copies that aren't in this list.</strong>
        <${rc} destinations=${r} describe=${Ed} />
      <//>`}
  `}function As(){return c`<${ve}>
    <strong>Some dead letters are hidden.</strong> You share a dead-letter queue with other tenants,
    so only the operator sees the dead letters there.
  <//>`}function rc({destinations:e,describe:t}){let n=r=>c`<p><${L} value=${t(r)} /></p>`,o=e.length-oc;return c`
    ${e.slice(0,oc).map(n)}
    ${o>0&&c`<p>and ${F(o)} more</p>`}
  `}function kd(e=""){return Pn(e)?`No handler (${Vt(e)})`:`Handler ${e}`}function Td(e){return ar.get(e).label}function Cd({name:e,depth:t,indexed:n}){return t==null?`${e} didn't report its number of dead letters.`:`${e} has ${$t(t)}, but the host knows ${F(n)}.`}function Ed({name:e,missing:t,is_configured:n}){return n?`${e} no longer delivers ${$t(t)}.`:`${e} had ${$t(t)}, but this host's configuration doesn't name it.`}var dr=16*1024,Md=1024*1024,Ad=["originalTopic","originalMessageType","originalMessageId","originalTimestamp","rejectionReason","rejectionCause","rejectionMessage","rejectionTimestamp","rejectedBy","deliveryCount","redriveCount","firstRejection"];function sc({id:e,filter:t,jobs:n,onAction:o}){let r=/^[\da-f-]+$/.test(e),l=pe(r?ut`v1/dead-letters/${e}`:null,{intervalMs:null}),s=!r||l.error?.status===404,a=!s&&l.data,u=[["Dead letters",Q.groups()]];Object.keys(t).length>0&&u.push([t.group?"Group":"List",Q.list(t)]);let d=c`Dead letter <code><${L} value=${e} max=${64} /></code>`;return c`
    <${at} title="Dead letter" heading=${d} parents=${u}>
      ${a&&c`<${Pd} letter=${a} isMissing=${t.missing} onAction=${o} />`}
    <//>
    <${fn} needs="operate" action="Correcting, redriving and discarding" />
    ${n}
    ${s?c`<div class="card">
            <${Pe} title="The host doesn't know this dead letter">
              ${"It may have been redriven or discarded. "}
              <a href=${u.at(-1)[1]}>Show the others</a>
            <//>
          </div>`:c`<${Ie} result=${l} what="the dead letter">
            ${h=>c`<${Ld} ...${h} />`}
          <//>`}
  `}function Pd({letter:{entry:e,message:t},isMissing:n,onAction:o}){let r={ids:[e.id],...n&&{missing:!0}},l=Ve(t.body);return c`
    <${X} needs="operate" onClick=${()=>o({name:"correct",message:t,draft:l,filter:r})}>Correct<//>
    <${oo} filter=${r} onAction=${o} />
  `}function Ld({entry:e,message:t,diagnosis:n}){let o=[["Error",e.error||"The message has no error text."],["Error of the last redrive",e.redrive_error],["First error",e.first_error]],r=([l,s])=>s&&c`<${me} title=${l}>
      <pre class="error-text"><${L} value=${s} max=${dr} /></pre>
    <//>`;return c`<div class="columns">
    <div class="stack">
      ${o.map(r)}
      <${Ps} title="Stack trace" lines=${n?.stack} />
      <${Ps} title="Failed requests" lines=${n?.failed_requests} />
      <${Ps} title="Last log lines" lines=${n?.logs} />
      <${Od} id=${e.id} message=${t} />
      <${Nd} headers=${t.headers} />
    </div>
    <${Dd} entry=${e} message=${t} />
  </div>`}function Ps({title:e,lines:t=[]}){return t.length===0?null:c`<${me} title=${e}>
    <pre class="lines"><${L} value=${t.join(`
`)} max=${dr} /></pre>
  <//>`}function Dd({entry:e,message:t}){let n=[["Subscription",e.subscription],["Handler",e.handler&&c`<${un} name=${e.handler} />`],["Version",e.version&&c`<${st} digest=${e.version} />`],["Rejected",c`<${lt} value=${e.rejected_at} />`],["Reason",e.reason],["Deliveries",e.deliveries],["Redrives",e.redrives],["Destination",e.destination],["Moved from",e.moved_from],["Message id",c`<code><${L} value=${e.message_id} /></code>`],["Ordering key",e.ordering_key],["Content type",t.content_type]];return c`<${me} title="Details">
    <${Xn} rows=${n} />
    <div class="card-footer">
      <${it} text=${el("show",{ids:[e.id]})} />
    </div>
  <//>`}function Nd({headers:e}){let t=Array.isArray(e)?e:Object.entries(e),{rows:n,pager:o}=xt(t.filter(([r])=>!Ad.includes(r)),"headers");return c`<${me} title="Headers">
    ${n.length>0&&c`<${Xn} kind="facts headers" rows=${n} />`}
    ${n.length===0&&c`<p class="empty">The sender set no headers.</p>`}
    ${o}
  <//>`}function Od({id:e,message:t}){let n=Yn(()=>Ha(t),[t]),o=Yn(()=>Rd(t,n),[t]),[r,l]=q(o[0]),s=u=>c`<button type="button" aria-pressed=${u===r} onClick=${()=>l(u)}>
      ${u}
    </button>`,a=c`
    <span class="muted">${An(n.length)}</span>
    <div class="segments" role="group" aria-label="Format">${o.map(s)}</div>
    <${X} kind="small" onClick=${()=>Zr(`${e}.bin`,[n])}>Download<//>
  `;return c`<${me} title="Body" tools=${a}>
    ${n.length>0?c`<${Id} key=${r} format=${r} text=${t.body} bytes=${n} />`:c`<p class="empty">The body is empty.</p>`}
  <//>`}function Rd({body:e},t){return e==null?["Hex"]:t.length<=Md&&sr(e)?["Text","JSON","Hex"]:["Text","Hex"]}function Id({format:e,text:t,bytes:n}){let[o,r]=q(0),l=Yn(()=>e==="Hex"?n:e==="JSON"?Ua(t):t,[n]),s=Math.ceil(l.length/dr),[a,u]=[o*dr,(o+1)*dr],d=e==="Hex"?Ba(n,a,u):l.slice(rr(l,a),rr(l,u));return c`
    <pre
      class="body ${e.toLowerCase()}"
      tabindex="0"
      role="group"
      aria-label="Content of the body"
    >
      <${L} value=${d} max=${1/0} />
    </pre>
    <${no}
      label="the body"
      text="Part ${F(o+1)} of ${F(s)}"
      onPrevious=${o>0&&(()=>r(o-1))}
      onNext=${o+1<s&&(()=>r(o+1))}
    />
  `}function ic({filter:e,status:t,jobs:n,onAction:o}){let r=fr("v1/dead-letters/summary",e),l=r.data?.total;return c`
    <${at} title="Dead letters">
      ${l>0&&c`<${oo} scope="all" filter=${e} onAction=${o} />`}
    <//>
    <${fn} needs="operate" action="Scanning, redriving and discarding" />
    ${n}
    <${al} summary=${r.data} filter=${e} onAction=${o} />
    <section class="card" aria-label="Groups">
      <${il} filter=${e} link=${Q.groups} status=${t} />
      <${Ie} result=${r} what="the dead letters">
        ${s=>c`<${Hd} key=${Q.groups(e)} summary=${s} filter=${e} />`}
      <//>
    </section>
  `}function Hd({summary:e,filter:t}){let{groups:n,total:o}=e,{rows:r,pager:l}=xt(n,"groups"),s=o-cn(n.map(d=>d.count));return o===0?c`<${Ls} summary=${e} filter=${t} />`:c`
    <${He} label="Groups" columns=${[{title:"Cause",kind:"main long",cell:d=>c`<a href=${Q.list({...t,group:d.id})}>
      <${L} value=${d.cause||"no error text"} max=${200} />
    </a>`},{title:"Count",kind:"number",cell:d=>c`<${gt} value=${d.count} />`},{title:"Handler",kind:"name",cell:d=>c`<${cl} ...${d} />`},{title:"First",cell:d=>c`<${lt} value=${d.first} />`},{title:"Last",cell:d=>c`<${lt} value=${d.last} />`}]} rows=${r} rowKey=${d=>d.id} />
    ${l}
    <p class="card-footer note">
      ${$t(o)}.
      ${s>0&&` Smaller groups have ${$t(s)}; a filter shows them.`}
      ${n.some(d=>d.cause.includes("*"))&&" A * stands for the parts that differ."}
      ${" "}<a href=${Q.list(t)}>List all</a>
    </p>
  `}function cl({handler:e,destination:t}){return e?c`<${un} name=${e} />`:c`<span class="muted">unknown, in <${L} value=${t} max=${140} /></span>`}function Ls({summary:e,filter:t}){return Object.keys(t).length>0?c`<${Pe} title="No dead letter matches">
      <a href=${Q.groups()}>Show all groups</a>
    <//>`:e?.has_hidden?c`<${Pe} title="No dead letters that you can see" />`:!e||!lc(e)?c`<${Pe} title="The host knows no dead letters">There may still be some.<//>`:c`<${Pe} title="No dead letters">
    Messages appear here if a handler rejects them, or if they run out of retries.
  <//>`}var ac=50,Fd={title:"Handler",kind:"name",cell:e=>c`<${cl} ...${e} />`};function cc({filter:e,status:t,jobs:n,onAction:o}){let r=fr("v1/dead-letters/summary",e),{total:l,groups:s=[]}=r.data??{},a=e.group&&s[0],u=e.group?"Group of dead letters":"List of dead letters",d=a?.cause?c`<${L} value=${a.cause} max=${200} />`:u,h=a&&c`${$t(l)} · <${cl} ...${a} />`,$=[["Dead letters",Q.groups({...e,group:null})]];return c`
    <${at} title=${u} heading=${d} parents=${$} subtitle=${h}>
      ${l>0&&c`<${oo} scope="all" filter=${e} onAction=${o} />`}
    <//>
    <${fn} needs="operate" action="Scanning, redriving and discarding" />
    ${n}
    <${al} summary=${r.data} filter=${e} onAction=${o} />
    <section class="card" aria-label="List">
      <${il} filter=${e} link=${Q.list} status=${t} />
      <${Bd}
        key=${Q.list(e)}
        filter=${e}
        summary=${r.data}
        onAction=${o}
      />
    </section>
  `}function Bd({filter:e,summary:t,onAction:n}){let[o,r]=to(Q.list(e),[]),l=fr("v1/dead-letters",e,{limit:ac,after:o.at(-1)}),{entries:s=[],next:a}=l.data??{},u=o.length*ac,d=`${F(u+1)}\u2013${F(u+s.length)}`,h=s.length>0&&t?`${d} of ${F(t.total)}`:"";return c`
    <${Ie} result=${l} what="the dead letters">${({entries:g,withheld:v,body_starts:w})=>c`
    <${Ud} entries=${g} withheld=${v} />
    ${g.length>0?c`<${Vd} entries=${g} bodies=${w} filter=${e} onAction=${n} />`:o.length>0?c`<p class="empty">The dead letters of this page are gone.</p>`:c`<${Ls} summary=${t} filter=${e} />`}
  `}<//>
    <${no}
      label="dead letters"
      text=${h}
      onPrevious=${o.length>0&&(()=>r(o.slice(0,-1)))}
      onNext=${a&&(()=>r([...o,a]))}
    />
  `}function Ud({entries:e,withheld:t}){let n=Object.entries(t).filter(([l])=>e.every(s=>s.id!==l));if(n.length===0)return null;let[[o,r]]=n;return c`<${ve} level="warning">
    <${L} value="This page omits ${$t(n.length)}, such as ${o}: ${r}" />
  <//>`}function Vd({entries:e,bodies:t,filter:n,onAction:o}){let[r,l]=q([]),s=e.map(g=>g.id).filter(g=>r.includes(g)),a=s.length===e.length,u=()=>l(a?[]:e.map(g=>g.id)),d=g=>l(s.includes(g)?s.filter(v=>v!==g):[...s,g]),$=[{title:"Selected",kind:"control check",cell:({id:g})=>c`<input
      type="checkbox"
      aria-label="Select ${g}"
      checked=${s.includes(g)}
      onChange=${()=>d(g)}
    />`},{title:"Id",kind:"main id",cell:({id:g})=>c`<a href=${Q.deadLetter(g,n)}><code>${g}</code></a>`},{title:"Rejected",cell:g=>c`<${lt} value=${g.rejected_at} />`},...n.group?[]:[Fd],{title:"Redrives",kind:"number",cell:g=>c`<${gt} value=${g.redrives} />`},{title:"Body",kind:"long",cell:({id:g})=>c`<code><${L} value=${t[g]??""} max=${80} /></code>`},{title:"Error",kind:"long",cell:g=>c`<${L} value=${g.error} max=${160} />`}];return c`
    <div class="selection">
      <label class="grow">
        <input
          type="checkbox"
          checked=${a}
          indeterminate=${s.length>0&&!a}
          onChange=${u}
        />
        Select this page
      </label>
      ${s.length>0&&c`<div class="actions">
          <${oo}
            scope="${s.length} selected"
            filter=${{...n,ids:s}}
            onAction=${o}
          />
        </div>`}
    </div>
    <${He}
      label="Dead letters"
      columns=${$}
      rows=${e}
      rowKey=${g=>g.id}
    />
  `}var zd=3;function uc({onAction:e}){let{data:t=[],error:n}=pe("v1/jobs",{load:jd}),o=t.filter(r=>!bs.has(r.id));return c`
    ${n?.status!==0&&c`<${ze} error=${n} title="Can't load the running jobs" />`}
    ${o.length>0&&c`<${me} title="Jobs">
        <ul class="rows">
          ${o.map(r=>c`<${Wd} key=${r.id} job=${r} onAction=${e} />`)}
        </ul>
      <//>`}
  `}async function jd(e,t=[]){let{jobs:n}=await Bt("v1/jobs",e),o=t.filter(r=>!r.dry_run&&n.every(l=>l.id!==r.id));return[...n,...o.slice(0,zd).map(r=>({...r,hasEnded:!0}))]}function Wd({job:e,onAction:t}){let[{isCancelling:n,error:o},r]=q({}),{id:l,operation:s,dry_run:a,started_by:u,selected:d,finished:h,failures:$,hasEnded:g}=e,v=a?`Preview of a ${s}`:yt(s),w=d>0?`${F(h)} of ${F(d)} done`:"running",C=g?"ended":w+($>0?`, ${Ae($,"failure")}`:""),x=()=>t({name:s,jobId:l}),E=()=>{r({isCancelling:!0}),ys(l).then(_n,y=>r({error:y}))};return c`<li>
    <div class="grow stack tight">
      <p><strong>${v}</strong> · ${C}</p>
      ${!g&&c`<${Ts} label=${v} finished=${h} selected=${d} />`}
      <p class="note">Started by <${L} value=${u} max=${200} /></p>
      <${ze} error=${o} title="Can't cancel it" />
    </div>
    <div class="actions">
      ${!a&&c`<${X} kind="small" needs="operate" onClick=${x}>
          ${g?"Show result":"Show progress"}
        <//>`}
      ${!g&&c`<${X} kind="small" needs="operate" isDisabled=${n} onClick=${E}>
          Cancel job
        <//>`}
    </div>
  </li>`}function fc({page:e,query:t,status:n}){let[o,r]=q(null),l=Va(t);et(()=>()=>r(null),[t.toString()]);let s=d=>r({...d,filter:Xr(d.filter??{})}),a=c`<${uc} onAction=${s} />`;return c`
    <${e?e==="list"?cc:sc:ic} id=${e} filter=${l} status=${n} jobs=${a} onAction=${s} />
    ${o&&c`<${tc} action=${o} status=${n} onClose=${()=>r(null)} />`}
  `}var Gd=[{title:"Handler",kind:"main",cell:({name:e})=>c`<${un} name=${e} />`},{title:"State",cell:e=>c`<${Ns} handler=${e} />`},{title:"Version",cell:({digest:e})=>e?c`<${st} digest=${e} />`:"\u2013"},{title:"Problem or last error",kind:"long",cell:e=>c`<${Yd} ...${e} />`}];function dc({status:e}){let{handlers:t}=e,n=a=>a.problem?2:a.canary_error||a.canary?1:0,o=t.toSorted((a,u)=>n(u)-n(a)),{rows:r,pager:l,search:s}=rl(o,"handlers",a=>[a.name,a.digest]);return c`
    <${at} title="Handlers">${t.length>0&&c`<${dn} ...${s} />`}<//>
    <div class="card">
      ${r.length>0?c`<${Ds} rows=${r} />`:t.length>0||Qt(e)?c`<${Pe} title="No handler matches" />`:c`<${Pe} title="No handlers">
                The operator adds them to the configuration file.
              <//>`}
      ${l}
      ${Qt(e)&&c`<p class="card-footer note">
          A tenant on a plan appears here only while this host has loaded it.
          ${" "}<a href=${Q.tenants()}>Find any tenant</a>
        </p>`}
    </div>
  `}function Ds({rows:e}){return c`<${He} label="Handlers" columns=${Gd} rows=${e} rowKey=${t=>t.name} />`}function Ns({handler:e}){let[t,n]=qd(e);return c`<${St} level=${t}>${n}<//>`}function qd(e){return e.problem?["error","has a problem"]:e.compiling?["info","compiling"]:e.canary?["info",`canary at ${e.canary.percent}%`]:e.canary_error?["warning","canary rolled back"]:Ka(e)?["warning","no version yet"]:["info","loaded"]}function Yd({problem:e,canary_error:t,last_error:n}){let o=e??t;return o?c`<${L} value=${o} max=${200} />`:n?c`<${L} value=${n.detail} max=${200} />
    <div class="secondary"><${lt} value=${n.at} /></div>`:c`<span class="muted">none</span>`}var Kd=1e3,pc=200,Jd=2e3,Qd=5,Zd=[{title:"Error",kind:"main long",cell:e=>c`<${L} value=${e.detail} max=${600} />`},{title:"Fault",cell:e=>c`<${L} value=${e.fault} />`},{title:"Times",kind:"number",cell:e=>c`<${gt} value=${e.times} />`},{title:"Last",cell:e=>c`<${lt} value=${e.at} />`}];function mc({handler:{name:e,last_error:t}}){let n=`${Mn(e)}/logs`,o=pe(n,{load:(l,s)=>Xd(n,l,s)}),r=ep(o.data?.lines??[],t);return c`
    ${r.length>0&&c`<${me} title="Last errors">
        <${He}
          label="Last errors"
          columns=${Zd}
          rows=${r}
          rowKey=${l=>l.detail}
        />
      <//>`}
    <${tp} name=${e} log=${o} />
  `}async function Xd(e,t,n={lines:[],total:0}){let o=await Bt(Re(e,{after:n.next}),t);if(o.lines.length===0)return{...n,next:o.next};let r=`${Ae(o.skipped,"line")} skipped: too many to show`,s=[...o.skipped>0?[{at:o.lines[0].at,level:"warn",text:r}]:[],...o.lines].map((u,d)=>({...u,key:n.total+d}));return{lines:[...n.lines,...s].slice(-Kd),next:o.next,total:n.total+s.length}}function ep(e,t){let n=new Map;for(let{fault:o,text:r,at:l}of e.filter(s=>s.fault))n.set(r,{fault:o,detail:r,at:l,times:(n.get(r)?.times??0)+1});return t&&!(n.get(t.detail)?.times>t.times)&&n.set(t.detail,t),[...n.values()].sort((o,r)=>r.at.localeCompare(o.at)).slice(0,Qd)}function tp({name:e,log:t}){let[n,o]=q(""),[r,l]=q(null),a=c`
    <${dn} label="Search logs" value=${n} onInput=${o} />
    <${X} kind="small" onClick=${()=>l(r?null:t.data?.lines)}>${r?"Follow":"Stop following"}<//>
  `;return c`<${me} title="Logs" tools=${a}>
    <${Ie} result=${t} what="the logs">
      ${({lines:u})=>c`<${np} lines=${r??u} query=${n} />`}
    <//>
    <div class="card-footer">
      <${it} text=${zt("logs",{handler:e,follow:!0})} />
    </div>
  <//>`}function np({lines:e,query:t}){let n=Ve(),o=Ve(!0),r=Yn(()=>{let s=t.toLowerCase(),a=({level:u,text:d,version:h,message_id:$,host:g})=>[u,d,h,$,g].some(v=>v?.toLowerCase().includes(s));return e.filter(a).slice(-pc).map(u=>c`<${op} key=${u.key} line=${u} />`)},[e,t]);tt(()=>{o.current&&n.current?.scrollTo(0,n.current.scrollHeight)},[r]);let l=({target:s})=>{o.current=s.scrollHeight-s.scrollTop-s.clientHeight<8};return e.length===0?c`<${Pe} title="No lines yet">New ones take a second or two.<//>`:r.length===0?c`<${Pe} title="No line matches" />`:c`<div
    class="log"
    ref=${n}
    onScroll=${l}
    tabindex="0"
    role="log"
    aria-live="off"
    aria-label="Log lines"
  >
    ${r.length===pc&&c`<p class="muted">The search also finds earlier lines.</p>`}
    ${r}
  </div>`}function op({line:{at:e,level:t,text:n,fault:o,context:r,version:l,message_id:s,host:a,backtrace:u=[]}}){let h=[(o?`handler failed (${o}): `:r?`${r}: `:"")+n,...u.map(g=>`    ${g}`)].join(`
`),$=[a,s&&`message ${s}`].filter(Boolean).join(", ");return c`<div class="line" data-level=${t} title=${$}>
    <${lt} value=${e} />
    <span class="level">${t}</span>
    <span class="muted">${Qn(l??"")}</span>
    <span class="text"><${L} value=${h} max=${Jd} /></span>
  </div>`}var rp="uplot",lp="u-hz",sp="u-vt",ip="u-title",ap="u-wrap",cp="u-under",up="u-over",fp="u-axis",so="u-off",dp="u-select",pp="u-cursor-x",mp="u-cursor-y",hp="u-cursor-pt",$p="u-legend",gp="u-live",_p="u-inline",vp="u-series",wp="u-marker",hc="u-label",bp="u-value",mr="width",hr="height";var $c="bottom",No="left",Os="right",Zs="#000",gc=Zs+"0",Rs="mousemove",_c="mousedown",Is="mouseup",vc="mouseenter",wc="mouseleave",bc="dblclick",yp="resize",Sp="scroll",yc="change",ml="dppxchange",Xs="--",Uo=typeof window<"u",Vs=Uo?document:null,Ro=Uo?window:null,xp=Uo?navigator:null,fe,ul;function zs(){let e=devicePixelRatio;fe!=e&&(fe=e,ul&&Ws(yc,ul,zs),ul=matchMedia(`(min-resolution: ${fe-.001}dppx) and (max-resolution: ${fe+.001}dppx)`),io(yc,ul,zs),Ro.dispatchEvent(new CustomEvent(ml)))}function Pt(e,t){if(t!=null){let n=e.classList;!n.contains(t)&&n.add(t)}}function js(e,t){let n=e.classList;n.contains(t)&&n.remove(t)}function Te(e,t,n){e.style[t]=n+"px"}function Zt(e,t,n,o){let r=Vs.createElement(e);return t!=null&&Pt(r,t),n?.insertBefore(r,o),r}function jt(e,t){return Zt("div",e,t)}var Sc=new WeakMap;function pn(e,t,n,o,r){let l="translate("+t+"px,"+n+"px)",s=Sc.get(e);l!=s&&(e.style.transform=l,Sc.set(e,l),t<0||n<0||t>o||n>r?Pt(e,so):js(e,so))}var xc=new WeakMap;function kc(e,t,n){let o=t+n,r=xc.get(e);o!=r&&(xc.set(e,o),e.style.background=t,e.style.borderColor=n)}var Tc=new WeakMap;function Cc(e,t,n,o){let r=t+""+n,l=Tc.get(e);r!=l&&(Tc.set(e,r),e.style.height=n+"px",e.style.width=t+"px",e.style.marginLeft=o?-t/2+"px":0,e.style.marginTop=o?-n/2+"px":0)}var ei={passive:!0},kp={...ei,capture:!0};function io(e,t,n,o){t.addEventListener(e,n,o?kp:ei)}function Ws(e,t,n,o){t.removeEventListener(e,n,ei)}Uo&&zs();function Xt(e,t,n,o){let r;n=n||0,o=o||t.length-1;let l=o<=2147483647;for(;o-n>1;)r=l?n+o>>1:Lt((n+o)/2),t[r]<e?n=r:o=r;return e-t[n]<=t[o]-e?n:o}function tu(e){return(n,o,r)=>{let l=-1,s=-1;for(let a=o;a<=r;a++)if(e(n[a])){l=a;break}for(let a=r;a>=o;a--)if(e(n[a])){s=a;break}return[l,s]}}var nu=e=>e!=null,ou=e=>e!=null&&e>0,gl=tu(nu),Tp=tu(ou);function Cp(e,t,n,o=0,r=!1){let l=r?Tp:gl,s=r?ou:nu;[t,n]=l(e,t,n);let a=e[t],u=e[t];if(t>-1)if(o==1)a=e[t],u=e[n];else if(o==-1)a=e[n],u=e[t];else for(let d=t;d<=n;d++){let h=e[d];s(h)&&(h<a?a=h:h>u&&(u=h))}return[a??we,u??-we]}function _l(e,t,n,o){let r=Ac(e),l=Ac(t);e==t&&(r==-1?(e*=n,t/=n):(e/=n,t*=n));let s=n==10?wn:ru,a=r==1?Lt:Wt,u=l==1?Wt:Lt,d=a(s(We(e))),h=u(s(We(t))),$=Io(n,d),g=Io(n,h);return n==10&&(d<0&&($=be($,-d)),h<0&&(g=be(g,-h))),o||n==2?(e=$*r,t=g*l):(e=au(e,$),t=vl(t,g)),[e,t]}function ti(e,t,n,o){let r=_l(e,t,n,o);return e==0&&(r[0]=0),t==0&&(r[1]=0),r}var ni=.1,Ec={mode:3,pad:ni},gr={pad:0,soft:null,mode:0},Ep={min:gr,max:gr};function hl(e,t,n,o){return wl(n)?Mc(e,t,n):(gr.pad=n,gr.soft=o?0:null,gr.mode=o?3:0,Mc(e,t,Ep))}function ce(e,t){return e??t}function Mp(e,t,n){for(t=ce(t,0),n=ce(n,e.length-1);t<=n;){if(e[t]!=null)return!0;t++}return!1}function Mc(e,t,n){let o=n.min,r=n.max,l=ce(o.pad,0),s=ce(r.pad,0),a=ce(o.hard,-we),u=ce(r.hard,we),d=ce(o.soft,we),h=ce(r.soft,-we),$=ce(o.mode,0),g=ce(r.mode,0),v=t-e,w=wn(v),C=_t(We(e),We(t)),x=wn(C),E=We(x-w);(v<1e-24||E>10)&&(v=0,(e==0||t==0)&&(v=1e-24,$==2&&d!=we&&(l=0),g==2&&h!=-we&&(s=0)));let y=v||C||1e3,P=wn(y),k=Io(10,Lt(P)),Z=y*(v==0?e==0?.1:1:l),I=be(au(e-Z,k/10),24),ee=e>=d&&($==1||$==3&&I<=d||$==2&&I>=d)?d:we,W=_t(a,I<ee&&e>=ee?ee:en(ee,I)),ne=y*(v==0?t==0?.1:1:s),j=be(vl(t+ne,k/10),24),A=t<=h&&(g==1||g==3&&j>=h||g==2&&j<=h)?h:-we,G=en(u,j>A&&t<=A?A:_t(A,j));return W==G&&W==0&&(G=100),[W,G]}var Ap=new Intl.NumberFormat(Uo?xp.language:"en-US"),oi=e=>Ap.format(e),Dt=Math,pl=Dt.PI,We=Dt.abs,Lt=Dt.floor,je=Dt.round,Wt=Dt.ceil,en=Dt.min,_t=Dt.max,Io=Dt.pow,Ac=Dt.sign,wn=Dt.log10,ru=Dt.log2,Pp=(e,t=1)=>Dt.sinh(e)*t,Hs=(e,t=1)=>Dt.asinh(e/t),we=1/0;function Pc(e){return(wn((e^e>>31)-(e>>31))|0)+1}function Gs(e,t,n){return en(_t(e,t),n)}function lu(e){return typeof e=="function"}function le(e){return lu(e)?e:()=>e}var Lp=()=>{},su=e=>e,iu=(e,t)=>t,Dp=e=>null,Lc=e=>!0,Dc=(e,t)=>e==t,Np=/\.\d*?(?=9{6,}|0{6,})/gm,ao=e=>{if(uu(e)||Dn.has(e))return e;let t=`${e}`,n=t.match(Np);if(n==null)return e;let o=n[0].length-1;if(t.indexOf("e-")!=-1){let[r,l]=t.split("e");return+`${ao(r)}e${l}`}return be(e,o)};function ro(e,t){return ao(be(ao(e/t))*t)}function vl(e,t){return ao(Wt(ao(e/t))*t)}function au(e,t){return ao(Lt(ao(e/t))*t)}function be(e,t=0){if(uu(e))return e;let n=10**t,o=e*n*(1+Number.EPSILON);return je(o)/n}var Dn=new Map;function cu(e){return((""+e).split(".")[1]||"").length}function vr(e,t,n,o){let r=[],l=o.map(cu);for(let s=t;s<n;s++){let a=We(s),u=be(Io(e,s),a);for(let d=0;d<o.length;d++){let h=e==10?+`${o[d]}e${s}`:o[d]*u,$=(s>=0?0:a)+(s>=l[d]?0:l[d]),g=e==10?h:be(h,$);r.push(g),Dn.set(g,$)}}return r}var _r={},ri=[],Ho=[null,null],Ln=Array.isArray,uu=Number.isInteger,Op=e=>e===void 0;function Nc(e){return typeof e=="string"}function wl(e){let t=!1;if(e!=null){let n=e.constructor;t=n==null||n==Object}return t}function Rp(e){return e!=null&&typeof e=="object"}var Ip=Object.getPrototypeOf(Uint8Array),fu="__proto__";function Fo(e,t=wl){let n;if(Ln(e)){let o=e.find(r=>r!=null);if(Ln(o)||t(o)){n=Array(e.length);for(let r=0;r<e.length;r++)n[r]=Fo(e[r],t)}else n=e.slice()}else if(e instanceof Ip)n=e.slice();else if(t(e)){n={};for(let o in e)o!=fu&&(n[o]=Fo(e[o],t))}else n=e;return n}function Fe(e){let t=arguments;for(let n=1;n<t.length;n++){let o=t[n];for(let r in o)r!=fu&&(wl(e[r])?Fe(e[r],Fo(o[r])):e[r]=Fo(o[r]))}return e}var Hp=0,Fp=1,Bp=2;function Up(e,t,n){for(let o=0,r,l=-1;o<t.length;o++){let s=t[o];if(s>l){for(r=s-1;r>=0&&e[r]==null;)e[r--]=null;for(r=s+1;r<n&&e[r]==null;)e[l=r++]=null}}}function Vp(e,t){if(Wp(e)){let s=e[0].slice();for(let a=1;a<e.length;a++)s.push(...e[a].slice(1));return Gp(s[0])||(s=jp(s)),s}let n=new Set;for(let s=0;s<e.length;s++){let u=e[s][0],d=u.length;for(let h=0;h<d;h++)n.add(u[h])}let o=[Array.from(n).sort((s,a)=>s-a)],r=o[0].length,l=new Map;for(let s=0;s<r;s++)l.set(o[0][s],s);for(let s=0;s<e.length;s++){let a=e[s],u=a[0];for(let d=1;d<a.length;d++){let h=a[d],$=Array(r).fill(void 0),g=t?t[s][d]:Fp,v=[];for(let w=0;w<h.length;w++){let C=h[w],x=l.get(u[w]);C===null?g!=Hp&&($[x]=C,g==Bp&&v.push(x)):$[x]=C}Up($,v,r),o.push($)}}return o}var zp=typeof queueMicrotask>"u"?e=>Promise.resolve().then(e):queueMicrotask;function jp(e){let t=e[0],n=t.length,o=Array(n);for(let l=0;l<o.length;l++)o[l]=l;o.sort((l,s)=>t[l]-t[s]);let r=[];for(let l=0;l<e.length;l++){let s=e[l],a=Array(n);for(let u=0;u<n;u++)a[u]=s[o[u]];r.push(a)}return r}function Wp(e){let t=e[0][0],n=t.length;for(let o=1;o<e.length;o++){let r=e[o][0];if(r.length!=n)return!1;if(r!=t){for(let l=0;l<n;l++)if(r[l]!=t[l])return!1}}return!0}function Gp(e,t=100){let n=e.length;if(n<=1)return!0;let o=0,r=n-1;for(;o<=r&&e[o]==null;)o++;for(;r>=o&&e[r]==null;)r--;if(r<=o)return!0;let l=_t(1,Lt((r-o+1)/t));for(let s=e[o],a=o+l;a<=r;a+=l){let u=e[a];if(u!=null){if(u<=s)return!1;s=u}}return!0}var du=["January","February","March","April","May","June","July","August","September","October","November","December"],pu=["Sunday","Monday","Tuesday","Wednesday","Thursday","Friday","Saturday"];function mu(e){return e.slice(0,3)}var qp=pu.map(mu),Yp=du.map(mu),Kp={MMMM:du,MMM:Yp,WWWW:pu,WWW:qp};function pr(e){return(e<10?"0":"")+e}function Jp(e){return(e<10?"00":e<100?"0":"")+e}var Qp={YYYY:e=>e.getFullYear(),YY:e=>(e.getFullYear()+"").slice(2),MMMM:(e,t)=>t.MMMM[e.getMonth()],MMM:(e,t)=>t.MMM[e.getMonth()],MM:e=>pr(e.getMonth()+1),M:e=>e.getMonth()+1,DD:e=>pr(e.getDate()),D:e=>e.getDate(),WWWW:(e,t)=>t.WWWW[e.getDay()],WWW:(e,t)=>t.WWW[e.getDay()],HH:e=>pr(e.getHours()),H:e=>e.getHours(),h:e=>{let t=e.getHours();return t==0?12:t>12?t-12:t},AA:e=>e.getHours()>=12?"PM":"AM",aa:e=>e.getHours()>=12?"pm":"am",a:e=>e.getHours()>=12?"p":"a",mm:e=>pr(e.getMinutes()),m:e=>e.getMinutes(),ss:e=>pr(e.getSeconds()),s:e=>e.getSeconds(),fff:e=>Jp(e.getMilliseconds())};function li(e,t){t=t||Kp;let n=[],o=/\{([a-z]+)\}|[^{]+/gi,r;for(;r=o.exec(e);)n.push(r[0][0]=="{"?Qp[r[1]]:r[0]);return l=>{let s="";for(let a=0;a<n.length;a++)s+=typeof n[a]=="string"?n[a]:n[a](l,t);return s}}var Zp=new Intl.DateTimeFormat().resolvedOptions().timeZone;function Xp(e,t){let n;return t=="UTC"||t=="Etc/UTC"?n=new Date(+e+e.getTimezoneOffset()*6e4):t==Zp?n=e:(n=new Date(e.toLocaleString("en-US",{timeZone:t})),n.setMilliseconds(e.getMilliseconds())),n}var hu=e=>e%1==0,$l=[1,2,2.5,5],em=vr(10,-32,0,$l),$u=vr(10,0,32,$l),tm=$u.filter(hu),lo=em.concat($u),si=`
`,gu="{YYYY}",Oc=si+gu,_u="{M}/{D}",$r=si+_u,fl=$r+"/{YY}",vu="{aa}",nm="{h}:{mm}",Oo=nm+vu,Rc=si+Oo,Ic=":{ss}",he=null;function wu(e){let t=e*1e3,n=t*60,o=n*60,r=o*24,l=r*30,s=r*365,u=(e==1?vr(10,0,3,$l).filter(hu):vr(10,-3,0,$l)).concat([t,t*5,t*10,t*15,t*30,n,n*5,n*10,n*15,n*30,o,o*2,o*3,o*4,o*6,o*8,o*12,r,r*2,r*3,r*4,r*5,r*6,r*7,r*8,r*9,r*10,r*15,l,l*2,l*3,l*4,l*6,s,s*2,s*5,s*10,s*25,s*50,s*100]),d=[[s,gu,he,he,he,he,he,he,1],[r*28,"{MMM}",Oc,he,he,he,he,he,1],[r,_u,Oc,he,he,he,he,he,1],[o,"{h}"+vu,fl,he,$r,he,he,he,1],[n,Oo,fl,he,$r,he,he,he,1],[t,Ic,fl+" "+Oo,he,$r+" "+Oo,he,Rc,he,1],[e,Ic+".{fff}",fl+" "+Oo,he,$r+" "+Oo,he,Rc,he,1]];function h($){return(g,v,w,C,x,E)=>{let y=[],P=x>=s,k=x>=l&&x<s,Z=$(w),I=be(Z*e,3),ee=Fs(Z.getFullYear(),P?0:Z.getMonth(),k||P?1:Z.getDate()),W=be(ee*e,3);if(k||P){let ne=k?x/l:0,j=P?x/s:0,A=I==W?I:be(Fs(ee.getFullYear()+j,ee.getMonth()+ne,1)*e,3),G=new Date(je(A/e)),N=G.getFullYear(),K=G.getMonth();for(let z=0;A<=C;z++){let se=Fs(N+j*z,K+ne*z,1),V=se-$(be(se*e,3));A=be((+se+V)*e,3),A<=C&&y.push(A)}}else{let ne=x>=r?r:x,j=Lt(w)-Lt(I),A=W+j+vl(I-W,ne);y.push(A);let G=$(A),N=G.getHours()+G.getMinutes()/n+G.getSeconds()/o,K=x/o,z=g.axes[v]._space,se=E/z;for(;A=be(A+x,e==1?0:3),!(A>C);)if(K>1){let V=Lt(be(N+K,6))%24,ie=$(A).getHours()-V;ie>1&&(ie=-1),A-=ie*o,N=(N+K)%24;let $e=y[y.length-1];be((A-$e)/x,3)*se>=.7&&y.push(A)}else y.push(A)}return y}}return[u,d,h]}var[om,rm,lm]=wu(1),[sm,im,am]=wu(.001);vr(2,-53,53,[1]);function Hc(e,t){return e.map(n=>n.map((o,r)=>r==0||r==8||o==null?o:t(r==1||n[8]==0?o:n[1]+o)))}function Fc(e,t){return(n,o,r,l,s)=>{let a=t.find(w=>s>=w[0])||t[t.length-1],u,d,h,$,g,v;return o.map(w=>{let C=e(w),x=C.getFullYear(),E=C.getMonth(),y=C.getDate(),P=C.getHours(),k=C.getMinutes(),Z=C.getSeconds(),I=x!=u&&a[2]||E!=d&&a[3]||y!=h&&a[4]||P!=$&&a[5]||k!=g&&a[6]||Z!=v&&a[7]||a[1];return u=x,d=E,h=y,$=P,g=k,v=Z,I(C)})}}function cm(e,t){let n=li(t);return(o,r,l,s,a)=>r.map(u=>n(e(u)))}function Fs(e,t,n){return new Date(e,t,n)}function Bc(e,t){return t(e)}var um="{YYYY}-{MM}-{DD} {h}:{mm}{aa}";function Uc(e,t){return(n,o,r,l)=>l==null?Xs:t(e(o))}function fm(e,t){let n=e.series[t];return n.width?n.stroke(e,t):n.points.width?n.points.stroke(e,t):null}function dm(e,t){return e.series[t].fill(e,t)}var pm={show:!0,live:!0,isolate:!1,mount:Lp,markers:{show:!0,width:2,stroke:fm,fill:dm,dash:"solid"},idx:null,idxs:null,values:[]};function mm(e,t){let n=e.cursor.points,o=jt(),r=n.size(e,t);Te(o,mr,r),Te(o,hr,r);let l=r/-2;Te(o,"marginLeft",l),Te(o,"marginTop",l);let s=n.width(e,t,r);return s&&Te(o,"borderWidth",s),o}function hm(e,t){let n=e.series[t].points;return n._fill||n._stroke}function $m(e,t){let n=e.series[t].points;return n._stroke||n._fill}function gm(e,t){return e.series[t].points.size}var Bs=[0,0];function _m(e,t,n){return Bs[0]=t,Bs[1]=n,Bs}function dl(e,t,n,o=!0){return r=>{r.button==0&&(!o||r.target==t)&&n(r)}}function Us(e,t,n,o=!0){return r=>{(!o||r.target==t)&&n(r)}}var vm={show:!0,x:!0,y:!0,lock:!1,move:_m,points:{one:!1,show:mm,size:gm,width:0,stroke:$m,fill:hm},bind:{mousedown:dl,mouseup:dl,click:dl,dblclick:dl,mousemove:Us,mouseleave:Us,mouseenter:Us},drag:{setScale:!0,x:!0,y:!1,dist:0,uni:null,click:(e,t)=>{t.stopPropagation(),t.stopImmediatePropagation()},_x:!1,_y:!1},focus:{dist:(e,t,n,o,r)=>o-r,prox:-1,bias:0},hover:{skip:[void 0],prox:null,bias:0},left:-10,top:-10,idx:null,dataIdx:null,idxs:null,event:null},bu={show:!0,stroke:"rgba(0,0,0,0.07)",width:2},ii=Fe({},bu,{filter:iu}),yu=Fe({},ii,{size:10}),Su=Fe({},bu,{show:!1}),ai='12px system-ui, -apple-system, "Segoe UI", Roboto, "Helvetica Neue", Arial, "Noto Sans", sans-serif, "Apple Color Emoji", "Segoe UI Emoji", "Segoe UI Symbol", "Noto Color Emoji"',xu="bold "+ai,ku=1.5,Vc={show:!0,scale:"x",stroke:Zs,space:50,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:xu,side:2,grid:ii,ticks:yu,border:Su,font:ai,lineGap:ku,rotate:0},wm="Value",bm="Time",zc={show:!0,scale:"x",auto:!1,sorted:1,min:we,max:-we,idxs:[]};function ym(e,t,n,o,r){return t.map(l=>l==null?"":oi(l))}function Sm(e,t,n,o,r,l,s){let a=[],u=Dn.get(r)||0;n=s?n:be(vl(n,r),u);for(let d=n;d<=o;d=be(d+r,u))a.push(Object.is(d,-0)?0:d);return a}function qs(e,t,n,o,r,l,s){let a=[],u=e.scales[e.axes[t].scale].log,d=u==10?wn:ru,h=Lt(d(n));r=Io(u,h),u==10&&(r=lo[Xt(r,lo)]);let $=n,g=r*u;u==10&&(g=lo[Xt(g,lo)]);do a.push($),$=$+r,u==10&&!Dn.has($)&&($=be($,Dn.get(r))),$>=g&&(r=$,g=r*u,u==10&&(g=lo[Xt(g,lo)]));while($<=o);return a}function xm(e,t,n,o,r,l,s){let u=e.scales[e.axes[t].scale].asinh,d=o>u?qs(e,t,_t(u,n),o,r):[u],h=o>=0&&n<=0?[0]:[];return(n<-u?qs(e,t,_t(u,-o),-n,r):[u]).reverse().map(g=>-g).concat(h,d)}var Tu=/./,km=/[12357]/,Tm=/[125]/,jc=/1/,Ys=(e,t,n,o)=>e.map((r,l)=>t==4&&r==0||l%o==0&&n.test(r.toExponential()[r<0?1:0])?r:null);function Cm(e,t,n,o,r){let l=e.axes[n],s=l.scale,a=e.scales[s],u=e.valToPos,d=l._space,h=u(10,s),$=u(9,s)-h>=d?Tu:u(7,s)-h>=d?km:u(5,s)-h>=d?Tm:jc;if($==jc){let g=We(u(1,s)-h);if(g<d)return Ys(t.slice().reverse(),a.distr,$,Wt(d/g)).reverse()}return Ys(t,a.distr,$,1)}function Em(e,t,n,o,r){let l=e.axes[n],s=l.scale,a=l._space,u=e.valToPos,d=We(u(1,s)-u(2,s));return d<a?Ys(t.slice().reverse(),3,Tu,Wt(a/d)).reverse():t}function Mm(e,t,n,o){return o==null?Xs:t==null?"":oi(t)}var Wc={show:!0,scale:"y",stroke:Zs,space:30,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:xu,side:3,grid:ii,ticks:yu,border:Su,font:ai,lineGap:ku,rotate:0};function Am(e,t){let n=3+(e||1)*2;return be(n*t,3)}function Pm(e,t){let{scale:n,idxs:o}=e.series[0],r=e._data[0],l=e.valToPos(r[o[0]],n,!0),s=e.valToPos(r[o[1]],n,!0),a=We(s-l),u=e.series[t],d=a/(u.points.space*fe);return o[1]-o[0]<=d}var Gc={scale:null,auto:!0,sorted:0,min:we,max:-we},Cu=(e,t,n,o,r)=>r,qc={show:!0,auto:!0,sorted:0,gaps:Cu,alpha:1,facets:[Fe({},Gc,{scale:"x"}),Fe({},Gc,{scale:"y"})]},Yc={scale:"y",auto:!0,sorted:0,show:!0,spanGaps:!1,gaps:Cu,alpha:1,points:{show:Pm,filter:null},values:null,min:we,max:-we,idxs:[],path:null,clip:null};function Lm(e,t,n,o,r){return n/10}var Eu={time:!0,auto:!0,distr:1,log:10,asinh:1,min:null,max:null,dir:1,ori:0},Dm=Fe({},Eu,{time:!1,ori:1}),Kc={};function Mu(e,t){let n=Kc[e];return n||(n={key:e,plots:[],sub(o){n.plots.push(o)},unsub(o){n.plots=n.plots.filter(r=>r!=o)},pub(o,r,l,s,a,u,d){for(let h=0;h<n.plots.length;h++)n.plots[h]!=r&&n.plots[h].pub(o,r,l,s,a,u,d)}},e!=null&&(Kc[e]=n)),n}var Bo=1,Ks=2;function co(e,t,n){let o=e.mode,r=e.series[t],l=o==2?e._data[t]:e._data,s=e.scales,a=e.bbox,u=l[0],d=o==2?l[1]:l[t],h=o==2?s[r.facets[0].scale]:s[e.series[0].scale],$=o==2?s[r.facets[1].scale]:s[r.scale],g=a.left,v=a.top,w=a.width,C=a.height,x=e.valToPosH,E=e.valToPosV;return h.ori==0?n(r,u,d,h,$,x,E,g,v,w,C,yl,Vo,xl,Pu,Du):n(r,u,d,h,$,E,x,v,g,C,w,Sl,zo,fi,Lu,Nu)}function ci(e,t){let n=0,o=0,r=ce(e.bands,ri);for(let l=0;l<r.length;l++){let s=r[l];s.series[0]==t?n=s.dir:s.series[1]==t&&(s.dir==1?o|=1:o|=2)}return[n,o==1?-1:o==2?1:o==3?2:0]}function Nm(e,t,n,o,r){let l=e.mode,s=e.series[t],a=l==2?s.facets[1].scale:s.scale,u=e.scales[a];return r==-1?u.min:r==1?u.max:u.distr==3?u.dir==1?u.min:u.max:0}function bn(e,t,n,o,r,l){return co(e,t,(s,a,u,d,h,$,g,v,w,C,x)=>{let E=s.pxRound,y=d.dir*(d.ori==0?1:-1),P=d.ori==0?Vo:zo,k,Z;y==1?(k=n,Z=o):(k=o,Z=n);let I=E($(a[k],d,C,v)),ee=E(g(u[k],h,x,w)),W=E($(a[Z],d,C,v)),ne=E(g(l==1?h.max:h.min,h,x,w)),j=new Path2D(r);return P(j,W,ne),P(j,I,ne),P(j,I,ee),j})}function bl(e,t,n,o,r,l){let s=null;if(e.length>0){s=new Path2D;let a=t==0?xl:fi,u=n;for(let $=0;$<e.length;$++){let g=e[$];if(g[1]>g[0]){let v=g[0]-u;v>0&&a(s,u,o,v,o+l),u=g[1]}}let d=n+r-u,h=10;d>0&&a(s,u,o-h/2,d,o+l+h)}return s}function Om(e,t,n){let o=e[e.length-1];o&&o[0]==t?o[1]=n:e.push([t,n])}function ui(e,t,n,o,r,l,s){let a=[],u=e.length;for(let d=r==1?n:o;d>=n&&d<=o;d+=r)if(t[d]===null){let $=d,g=d;if(r==1)for(;++d<=o&&t[d]===null;)g=d;else for(;--d>=n&&t[d]===null;)g=d;let v=l(e[$]),w=g==$?v:l(e[g]),C=$-r;v=s<=0&&C>=0&&C<u?l(e[C]):v;let E=g+r;w=s>=0&&E>=0&&E<u?l(e[E]):w,w>=v&&a.push([v,w])}return a}function Jc(e){return e==0?su:e==1?je:t=>ro(t,e)}function Au(e){let t=e==0?yl:Sl,n=e==0?(r,l,s,a,u,d)=>{r.arcTo(l,s,a,u,d)}:(r,l,s,a,u,d)=>{r.arcTo(s,l,u,a,d)},o=e==0?(r,l,s,a,u)=>{r.rect(l,s,a,u)}:(r,l,s,a,u)=>{r.rect(s,l,u,a)};return(r,l,s,a,u,d=0,h=0)=>{d==0&&h==0?o(r,l,s,a,u):(d=en(d,a/2,u/2),h=en(h,a/2,u/2),t(r,l+d,s),n(r,l+a,s,l+a,s+u,d),n(r,l+a,s+u,l,s+u,h),n(r,l,s+u,l,s,h),n(r,l,s,l+a,s,d),r.closePath())}}var yl=(e,t,n)=>{e.moveTo(t,n)},Sl=(e,t,n)=>{e.moveTo(n,t)},Vo=(e,t,n)=>{e.lineTo(t,n)},zo=(e,t,n)=>{e.lineTo(n,t)},xl=Au(0),fi=Au(1),Pu=(e,t,n,o,r,l)=>{e.arc(t,n,o,r,l)},Lu=(e,t,n,o,r,l)=>{e.arc(n,t,o,r,l)},Du=(e,t,n,o,r,l,s)=>{e.bezierCurveTo(t,n,o,r,l,s)},Nu=(e,t,n,o,r,l,s)=>{e.bezierCurveTo(n,t,r,o,s,l)};function Ou(e){return(t,n,o,r,l)=>co(t,n,(s,a,u,d,h,$,g,v,w,C,x)=>{let{pxRound:E,points:y}=s,P,k;d.ori==0?(P=yl,k=Pu):(P=Sl,k=Lu);let Z=be(y.width*fe,3),I=(y.size-y.width)/2*fe,ee=be(I*2,3),W=new Path2D,ne=new Path2D,{left:j,top:A,width:G,height:N}=t.bbox;xl(ne,j-ee,A-ee,G+ee*2,N+ee*2);let K=z=>{if(u[z]!=null){let se=E($(a[z],d,C,v)),V=E(g(u[z],h,x,w));P(W,se+I,V),k(W,se,V,I,0,pl*2)}};if(l)l.forEach(K);else for(let z=o;z<=r;z++)K(z);return{stroke:Z>0?W:null,fill:W,clip:ne,flags:Bo|Ks}})}function Ru(e){return(t,n,o,r,l,s)=>{o!=r&&(l!=o&&s!=o&&e(t,n,o),l!=r&&s!=r&&e(t,n,r),e(t,n,s))}}var Rm=Ru(Vo),Im=Ru(zo);function Iu(e){let t=ce(e?.alignGaps,0);return(n,o,r,l)=>co(n,o,(s,a,u,d,h,$,g,v,w,C,x)=>{[r,l]=gl(u,r,l);let E=s.pxRound,y=N=>E($(N,d,C,v)),P=N=>E(g(N,h,x,w)),k,Z;d.ori==0?(k=Vo,Z=Rm):(k=zo,Z=Im);let I=d.dir*(d.ori==0?1:-1),ee={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:Bo},W=ee.stroke,ne=!1;if(l-r>=C*4){let N=B=>n.posToVal(B,d.key,!0),K=null,z=null,se,V,vt,Ce=y(a[I==1?r:l]),ie=y(a[r]),$e=y(a[l]),oe=N(I==1?ie+1:$e-1);for(let B=I==1?r:l;B>=r&&B<=l;B+=I){let Be=a[B],Ee=(I==1?Be<oe:Be>oe)?Ce:y(Be),de=u[B];Ee==Ce?de!=null?(V=de,K==null?(k(W,Ee,P(V)),se=K=z=V):V<K?K=V:V>z&&(z=V)):de===null&&(ne=!0):(K!=null&&Z(W,Ce,P(K),P(z),P(se),P(V)),de!=null?(V=de,k(W,Ee,P(V)),K=z=se=V):(K=z=null,de===null&&(ne=!0)),Ce=Ee,oe=N(Ce+I))}K!=null&&K!=z&&vt!=Ce&&Z(W,Ce,P(K),P(z),P(se),P(V))}else for(let N=I==1?r:l;N>=r&&N<=l;N+=I){let K=u[N];K===null?ne=!0:K!=null&&k(W,y(a[N]),P(K))}let[A,G]=ci(n,o);if(s.fill!=null||A!=0){let N=ee.fill=new Path2D(W),K=s.fillTo(n,o,s.min,s.max,A),z=P(K),se=y(a[r]),V=y(a[l]);I==-1&&([V,se]=[se,V]),k(N,V,z),k(N,se,z)}if(!s.spanGaps){let N=[];ne&&N.push(...ui(a,u,r,l,I,y,t)),ee.gaps=N=s.gaps(n,o,r,l,N),ee.clip=bl(N,d.ori,v,w,C,x)}return G!=0&&(ee.band=G==2?[bn(n,o,r,l,W,-1),bn(n,o,r,l,W,1)]:bn(n,o,r,l,W,G)),ee})}function Hm(e){let t=ce(e.align,1),n=ce(e.ascDesc,!1),o=ce(e.alignGaps,0),r=ce(e.extend,!1);return(l,s,a,u)=>co(l,s,(d,h,$,g,v,w,C,x,E,y,P)=>{[a,u]=gl($,a,u);let k=d.pxRound,{left:Z,width:I}=l.bbox,ee=ie=>k(w(ie,g,y,x)),W=ie=>k(C(ie,v,P,E)),ne=g.ori==0?Vo:zo,j={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:Bo},A=j.stroke,G=g.dir*(g.ori==0?1:-1),N=W($[G==1?a:u]),K=ee(h[G==1?a:u]),z=K,se=K;r&&t==-1&&(se=Z,ne(A,se,N)),ne(A,K,N);for(let ie=G==1?a:u;ie>=a&&ie<=u;ie+=G){let $e=$[ie];if($e==null)continue;let oe=ee(h[ie]),B=W($e);t==1?ne(A,oe,N):ne(A,z,B),ne(A,oe,B),N=B,z=oe}let V=z;r&&t==1&&(V=Z+I,ne(A,V,N));let[vt,Ce]=ci(l,s);if(d.fill!=null||vt!=0){let ie=j.fill=new Path2D(A),$e=d.fillTo(l,s,d.min,d.max,vt),oe=W($e);ne(ie,V,oe),ne(ie,se,oe)}if(!d.spanGaps){let ie=[];ie.push(...ui(h,$,a,u,G,ee,o));let $e=d.width*fe/2,oe=n||t==1?$e:-$e,B=n||t==-1?-$e:$e;ie.forEach(Be=>{Be[0]+=oe,Be[1]+=B}),j.gaps=ie=d.gaps(l,s,a,u,ie),j.clip=bl(ie,g.ori,x,E,y,P)}return Ce!=0&&(j.band=Ce==2?[bn(l,s,a,u,A,-1),bn(l,s,a,u,A,1)]:bn(l,s,a,u,A,Ce)),j})}function Qc(e,t,n,o,r,l,s=we){if(e.length>1){let a=null;for(let u=0,d=1/0;u<e.length;u++)if(t[u]!==void 0){if(a!=null){let h=We(e[u]-e[a]);h<d&&(d=h,s=We(n(e[u],o,r,l)-n(e[a],o,r,l)))}a=u}}return s}function Fm(e){e=e||_r;let t=ce(e.size,[.6,we,1]),n=e.align||0,o=e.gap||0,r=e.radius;r=r==null?[0,0]:typeof r=="number"?[r,0]:r;let l=le(r),s=1-t[0],a=ce(t[1],we),u=ce(t[2],1),d=ce(e.disp,_r),h=ce(e.each,v=>{}),{fill:$,stroke:g}=d;return(v,w,C,x)=>co(v,w,(E,y,P,k,Z,I,ee,W,ne,j,A)=>{let G=E.pxRound,N=n,K=o*fe,z=a*fe,se=u*fe,V,vt;k.ori==0?[V,vt]=l(v,w):[vt,V]=l(v,w);let Ce=k.dir*(k.ori==0?1:-1),ie=k.ori==0?xl:fi,$e=k.ori==0?h:(R,ye,Ue,mo,In,nn,Hn)=>{h(R,ye,Ue,In,mo,Hn,nn)},oe=ce(v.bands,ri).find(R=>R.series[0]==w),B=oe!=null?oe.dir:0,Be=E.fillTo(v,w,E.min,E.max,B),ft=G(ee(Be,Z,A,ne)),Ee,de,Gt,kt=j,Le=G(E.width*fe),tn=!1,mn=null,Nt=null,yn=null,uo=null;$!=null&&(Le==0||g!=null)&&(tn=!0,mn=$.values(v,w,C,x),Nt=new Map,new Set(mn).forEach(R=>{R!=null&&Nt.set(R,new Path2D)}),Le>0&&(yn=g.values(v,w,C,x),uo=new Map,new Set(yn).forEach(R=>{R!=null&&uo.set(R,new Path2D)})));let{x0:fo,size:Wo}=d;if(fo!=null&&Wo!=null){N=1,y=fo.values(v,w,C,x),fo.unit==2&&(y=y.map(Ue=>v.posToVal(W+Ue*j,k.key,!0)));let R=Wo.values(v,w,C,x);Wo.unit==2?de=R[0]*j:de=I(R[0],k,j,W)-I(0,k,j,W),kt=Qc(y,P,I,k,j,W,kt),Gt=kt-de+K}else kt=Qc(y,P,I,k,j,W,kt),Gt=kt*s+K,de=kt-Gt;Gt<1&&(Gt=0),Le>=de/2&&(Le=0),Gt<5&&(G=su);let wr=Gt>0,On=kt-Gt-(wr?Le:0);de=G(Gs(On,se,z)),Ee=(N==0?de/2:N==Ce?0:de)-N*Ce*((N==0?K/2:0)+(wr?Le/2:0));let dt={stroke:null,fill:null,clip:null,band:null,gaps:null,flags:0},po=tn?null:new Path2D,hn=null;if(oe!=null)hn=v.data[oe.series[1]];else{let{y0:R,y1:ye}=d;R!=null&&ye!=null&&(P=ye.values(v,w,C,x),hn=R.values(v,w,C,x))}let Rn=V*de,te=vt*de;for(let R=Ce==1?C:x;R>=C&&R<=x;R+=Ce){let ye=P[R];if(ye==null)continue;if(hn!=null){let wt=hn[R]??0;if(ye-wt==0)continue;ft=ee(wt,Z,A,ne)}let Ue=k.distr!=2||d!=null?y[R]:R,mo=I(Ue,k,j,W),In=ee(ce(ye,Be),Z,A,ne),nn=G(mo-Ee),Hn=G(_t(In,ft)),Tt=G(en(In,ft)),Ot=Hn-Tt;if(ye!=null){let wt=ye<0?te:Rn,qt=ye<0?Rn:te;tn?(Le>0&&yn[R]!=null&&ie(uo.get(yn[R]),nn,Tt+Lt(Le/2),de,_t(0,Ot-Le),wt,qt),mn[R]!=null&&ie(Nt.get(mn[R]),nn,Tt+Lt(Le/2),de,_t(0,Ot-Le),wt,qt)):ie(po,nn,Tt+Lt(Le/2),de,_t(0,Ot-Le),wt,qt),$e(v,w,R,nn-Le/2,Tt,de+Le,Ot)}}return Le>0?dt.stroke=tn?uo:po:tn||(dt._fill=E.width==0?E._fill:E._stroke??E._fill,dt.width=0),dt.fill=tn?Nt:po,dt})}function Bm(e,t){let n=ce(t?.alignGaps,0);return(o,r,l,s)=>co(o,r,(a,u,d,h,$,g,v,w,C,x,E)=>{[l,s]=gl(d,l,s);let y=a.pxRound,P=V=>y(g(V,h,x,w)),k=V=>y(v(V,$,E,C)),Z,I,ee;h.ori==0?(Z=yl,ee=Vo,I=Du):(Z=Sl,ee=zo,I=Nu);let W=h.dir*(h.ori==0?1:-1),ne=P(u[W==1?l:s]),j=ne,A=[],G=[];for(let V=W==1?l:s;V>=l&&V<=s;V+=W)if(d[V]!=null){let Ce=u[V],ie=P(Ce);A.push(j=ie),G.push(k(d[V]))}let N={stroke:e(A,G,Z,ee,I,y),fill:null,clip:null,band:null,gaps:null,flags:Bo},K=N.stroke,[z,se]=ci(o,r);if(a.fill!=null||z!=0){let V=N.fill=new Path2D(K),vt=a.fillTo(o,r,a.min,a.max,z),Ce=k(vt);ee(V,j,Ce),ee(V,ne,Ce)}if(!a.spanGaps){let V=[];V.push(...ui(u,d,l,s,W,P,n)),N.gaps=V=a.gaps(o,r,l,s,V),N.clip=bl(V,h.ori,w,C,x,E)}return se!=0&&(N.band=se==2?[bn(o,r,l,s,K,-1),bn(o,r,l,s,K,1)]:bn(o,r,l,s,K,se)),N})}function Um(e){return Bm(Vm,e)}function Vm(e,t,n,o,r,l){let s=e.length;if(s<2)return null;let a=new Path2D;if(n(a,e[0],t[0]),s==2)o(a,e[1],t[1]);else{let u=Array(s),d=Array(s-1),h=Array(s-1),$=Array(s-1);for(let g=0;g<s-1;g++)h[g]=t[g+1]-t[g],$[g]=e[g+1]-e[g],d[g]=h[g]/$[g];u[0]=d[0];for(let g=1;g<s-1;g++)d[g]===0||d[g-1]===0||d[g-1]>0!=d[g]>0?u[g]=0:(u[g]=3*($[g-1]+$[g])/((2*$[g]+$[g-1])/d[g-1]+($[g]+2*$[g-1])/d[g]),isFinite(u[g])||(u[g]=0));u[s-1]=d[s-2];for(let g=0;g<s-1;g++)r(a,e[g]+$[g]/3,t[g]+u[g]*$[g]/3,e[g+1]-$[g]/3,t[g+1]-u[g+1]*$[g]/3,e[g+1],t[g+1])}return a}var Js=new Set;function Zc(){for(let e of Js)e.syncRect(!0)}Uo&&(io(yp,Ro,Zc),io(Sp,Ro,Zc,!0),io(ml,Ro,()=>{Ge.pxRatio=fe}));var zm=Iu(),jm=Ou();function Xc(e,t,n,o){return(o?[e[0],e[1]].concat(e.slice(2)):[e[0]].concat(e.slice(1))).map((l,s)=>Qs(l,s,t,n))}function Wm(e,t){return e.map((n,o)=>o==0?{}:Fe({},t,n))}function Qs(e,t,n,o){return Fe({},t==0?n:o,e)}function Hu(e,t,n){return t==null?Ho:[t,n]}var Gm=Hu;function qm(e,t,n){return t==null?Ho:hl(t,n,ni,!0)}function Fu(e,t,n,o){return t==null?Ho:_l(t,n,e.scales[o].log,!1)}var Ym=Fu;function Bu(e,t,n,o){return t==null?Ho:ti(t,n,e.scales[o].log,!1)}var Km=Bu;function Jm(e,t,n,o,r){let l=_t(Pc(e),Pc(t)),s=t-e,a=Xt(r/o*s,n);do{let u=n[a],d=o*u/s;if(d>=r&&l+(u<5?Dn.get(u):0)<=17)return[u,d]}while(++a<n.length);return[0,0]}function eu(e){let t,n;return e=e.replace(/(\d+)px/,(o,r)=>(t=je((n=+r)*fe))+"px"),[e,t,n]}function Qm(e){e.show&&[e.font,e.labelFont].forEach(t=>{let n=be(t[2]*fe,1);t[0]=t[0].replace(/[0-9.]+px/,n+"px"),t[1]=n})}function Ge(e,t,n){let o={mode:ce(e.mode,1)},r=o.mode;function l(i,f,p,m){let _=f.valToPct(i);return m+p*(f.dir==-1?1-_:_)}function s(i,f,p,m){let _=f.valToPct(i);return m+p*(f.dir==-1?_:1-_)}function a(i,f,p,m){return f.ori==0?l(i,f,p,m):s(i,f,p,m)}o.valToPosH=l,o.valToPosV=s;let u=!1;o.status=0;let d=o.root=jt(rp);if(e.id!=null&&(d.id=e.id),Pt(d,e.class),e.title){let i=jt(ip,d);i.textContent=e.title}let h=Zt("canvas"),$=o.ctx=h.getContext("2d"),g=jt(ap,d);io("click",g,i=>{i.target===w&&(Se!=ko||Me!=To)&&ot.click(o,i)},!0);let v=o.under=jt(cp,g);g.appendChild(h);let w=o.over=jt(up,g);e=Fo(e);let C=+ce(e.pxAlign,1),x=Jc(C);(e.plugins||[]).forEach(i=>{i.opts&&(e=i.opts(o,e)||e)});let E=e.ms||.001,y=o.series=r==1?Xc(e.series||[],zc,Yc,!1):Wm(e.series||[null],qc),P=o.axes=Xc(e.axes||[],Vc,Wc,!0),k=o.scales={},Z=o.bands=e.bands||[];Z.forEach(i=>{i.fill=le(i.fill||null),i.dir=ce(i.dir,-1)});let I=r==2?y[1].facets[0].scale:y[0].scale,ee={axes:vf,series:mf},W=(e.drawOrder||["axes","series"]).map(i=>ee[i]);function ne(i){let f=i.distr==3?p=>wn(p>0?p:i.clamp(o,p,i.min,i.max,i.key)):i.distr==4?p=>Hs(p,i.asinh):i.distr==100?p=>i.fwd(p):p=>p;return p=>{let m=f(p),{_min:_,_max:b}=i,S=b-_;return(m-_)/S}}function j(i){let f=k[i];if(f==null){let p=(e.scales||_r)[i]||_r;if(p.from!=null){j(p.from);let m=Fe({},k[p.from],p,{key:i});m.valToPct=ne(m),k[i]=m}else{f=k[i]=Fe({},i==I?Eu:Dm,p),f.key=i;let m=f.time,_=f.range,b=Ln(_);if((i!=I||r==2&&!m)&&(b&&(_[0]==null||_[1]==null)&&(_={min:_[0]==null?Ec:{mode:1,hard:_[0],soft:_[0]},max:_[1]==null?Ec:{mode:1,hard:_[1],soft:_[1]}},b=!1),!b&&wl(_))){let S=_;_=(T,M,D)=>M==null?Ho:hl(M,D,S)}f.range=le(_||(m?Gm:i==I?f.distr==3?Ym:f.distr==4?Km:Hu:f.distr==3?Fu:f.distr==4?Bu:qm)),f.auto=le(b?!1:f.auto),f.clamp=le(f.clamp||Lm),f._min=f._max=null,f.valToPct=ne(f)}}}j("x"),j("y"),r==1&&y.forEach(i=>{j(i.scale)}),P.forEach(i=>{j(i.scale)});for(let i in e.scales)j(i);let A=k[I],G=A.distr,N,K;A.ori==0?(Pt(d,lp),N=l,K=s):(Pt(d,sp),N=s,K=l);let z={};for(let i in k){let f=k[i];(f.min!=null||f.max!=null)&&(z[i]={min:f.min,max:f.max},f.min=f.max=null)}let se=e.tzDate||(i=>new Date(je(i/E))),V=e.fmtDate||li,vt=E==1?lm(se):am(se),Ce=Fc(se,Hc(E==1?rm:im,V)),ie=Uc(se,Bc(um,V)),$e=[],oe=o.legend=Fe({},pm,e.legend),B=o.cursor=Fe({},vm,{drag:{y:r==2}},e.cursor),Be=oe.show,ft=B.show,Ee=oe.markers;oe.idxs=$e,Ee.width=le(Ee.width),Ee.dash=le(Ee.dash),Ee.stroke=le(Ee.stroke),Ee.fill=le(Ee.fill);let de,Gt,kt,Le=[],tn=[],mn,Nt=!1,yn={};if(oe.live){let i=y[1]?y[1].values:null;Nt=i!=null,mn=Nt?i(o,1,0):{_:0};for(let f in mn)yn[f]=Xs}if(Be)if(de=Zt("table",$p,d),kt=Zt("tbody",null,de),oe.mount(o,de),Nt){Gt=Zt("thead",null,de,kt);let i=Zt("tr",null,Gt);Zt("th",null,i);for(var uo in mn)Zt("th",hc,i).textContent=uo}else Pt(de,_p),oe.live&&Pt(de,gp);let fo={show:!0},Wo={show:!1};function wr(i,f){if(f==0&&(Nt||!oe.live||r==2))return Ho;let p=[],m=Zt("tr",vp,kt,kt.childNodes[f]);Pt(m,i.class),i.show||Pt(m,so);let _=Zt("th",null,m);if(Ee.show){let T=jt(wp,_);if(f>0){let M=Ee.width(o,f);M&&(T.style.border=M+"px "+Ee.dash(o,f)+" "+Ee.stroke(o,f)),T.style.background=Ee.fill(o,f)}}let b=jt(hc,_);i.label instanceof HTMLElement?b.appendChild(i.label):b.textContent=i.label,f>0&&(Ee.show||(b.style.color=i.width>0?Ee.stroke(o,f):Ee.fill(o,f)),dt("click",_,T=>{if(B._lock)return;Bn(T);let M=y.indexOf(i);if((T.ctrlKey||T.metaKey)!=oe.isolate){let D=y.some((O,H)=>H>0&&H!=M&&O.show);y.forEach((O,H)=>{H>0&&rn(H,D?H==M?fo:Wo:fo,!0,Oe.setSeries)})}else rn(M,{show:!i.show},!0,Oe.setSeries)},!1),$o&&dt(vc,_,T=>{B._lock||(Bn(T),rn(y.indexOf(i),Eo,!0,Oe.setSeries))},!1));for(var S in mn){let T=Zt("td",bp,m);T.textContent="--",p.push(T)}return[m,p]}let On=new Map;function dt(i,f,p,m=!0){let _=On.get(f)||{},b=B.bind[i](o,f,p,m);b&&(io(i,f,_[i]=b),On.set(f,_))}function po(i,f,p){let m=On.get(f)||{};for(let _ in m)(i==null||_==i)&&(Ws(_,f,m[_]),delete m[_]);i==null&&On.delete(f)}let hn=0,Rn=0,te=0,R=0,ye=0,Ue=0,mo=ye,In=Ue,nn=te,Hn=R,Tt=0,Ot=0,wt=0,qt=0;o.bbox={};let Al=!1,br=!1,ho=!1,Fn=!1,yr=!1,Rt=!1;function Pl(i,f,p){(p||i!=o.width||f!=o.height)&&vi(i,f),bo(!1),ho=!0,br=!0,yo()}function vi(i,f){o.width=hn=te=i,o.height=Rn=R=f,ye=Ue=0,sf(),af();let p=o.bbox;Tt=p.left=ro(ye*fe,.5),Ot=p.top=ro(Ue*fe,.5),wt=p.width=ro(te*fe,.5),qt=p.height=ro(R*fe,.5)}let of=3;function rf(){let i=!1,f=0;for(;!i;){f++;let p=gf(f),m=_f(f);i=f==of||p&&m,i||(vi(o.width,o.height),br=!0)}}function lf({width:i,height:f}){Pl(i,f)}o.setSize=lf;function sf(){let i=!1,f=!1,p=!1,m=!1;P.forEach((_,b)=>{if(_.show&&_._show){let{side:S,_size:T}=_,M=S%2,D=_.label!=null?_.labelSize:0,O=T+D;O>0&&(M?(te-=O,S==3?(ye+=O,m=!0):p=!0):(R-=O,S==0?(Ue+=O,i=!0):f=!0))}}),Un[0]=i,Un[1]=p,Un[2]=f,Un[3]=m,te-=Sn[1]+Sn[3],ye+=Sn[3],R-=Sn[2]+Sn[0],Ue+=Sn[0]}function af(){let i=ye+te,f=Ue+R,p=ye,m=Ue;function _(b,S){switch(b){case 1:return i+=S,i-S;case 2:return f+=S,f-S;case 3:return p-=S,p+S;case 0:return m-=S,m+S}}P.forEach((b,S)=>{if(b.show&&b._show){let T=b.side;b._pos=_(T,b._size),b.label!=null&&(b._lpos=_(T,b.labelSize))}})}if(B.dataIdx==null){let i=B.hover,f=i.skip=new Set(i.skip??[]);f.add(void 0);let p=i.prox=le(i.prox),m=i.bias??=0;B.dataIdx=(_,b,S,T)=>{if(b==0)return S;let M=S,D=p(_,b,S,T)??we,O=D>=0&&D<we,H=A.ori==0?te:R,J=B.left,ue=t[0],ae=t[b];if(f.has(ae[S])){M=null;let re=null,Y=null,U;if(m==0||m==-1)for(U=S;re==null&&U-- >0;)f.has(ae[U])||(re=U);if(m==0||m==1)for(U=S;Y==null&&U++<ae.length;)f.has(ae[U])||(Y=U);if(re!=null||Y!=null)if(O){let ke=re==null?-1/0:N(ue[re],A,H,0),De=Y==null?1/0:N(ue[Y],A,H,0),Ze=J-ke,ge=De-J;Ze<=ge?Ze<=D&&(M=re):ge<=D&&(M=Y)}else M=Y==null?re:re==null?Y:S-re<=Y-S?re:Y}else O&&We(J-N(ue[S],A,H,0))>D&&(M=null);return M}}let Bn=i=>{B.event=i};B.idxs=$e,B._lock=!1;let ct=B.points;ct.show=le(ct.show),ct.size=le(ct.size),ct.stroke=le(ct.stroke),ct.width=le(ct.width),ct.fill=le(ct.fill);let on=o.focus=Fe({},e.focus||{alpha:.3},B.focus),$o=on.prox>=0,go=$o&&ct.one,It=[],_o=[],vo=[];function wi(i,f){let p=ct.show(o,f);if(p instanceof HTMLElement)return Pt(p,hp),Pt(p,i.class),pn(p,-10,-10,te,R),w.insertBefore(p,It[f]),p}function bi(i,f){if(r==1||f>0){let p=r==1&&k[i.scale].time,m=i.value;i.value=p?Nc(m)?Uc(se,Bc(m,V)):m||ie:m||Mm,i.label=i.label||(p?bm:wm)}if(go||f>0){i.width=i.width==null?1:i.width,i.paths=i.paths||zm||Dp,i.fillTo=le(i.fillTo||Nm),i.pxAlign=+ce(i.pxAlign,C),i.pxRound=Jc(i.pxAlign),i.stroke=le(i.stroke||null),i.fill=le(i.fill||null),i._stroke=i._fill=i._paths=i._focus=null;let p=Am(_t(1,i.width),1),m=i.points=Fe({},{size:p,width:_t(1,p*.2),stroke:i.stroke,space:p*2,paths:jm,_stroke:null,_fill:null},i.points);m.show=le(m.show),m.filter=le(m.filter),m.fill=le(m.fill),m.stroke=le(m.stroke),m.paths=le(m.paths),m.pxAlign=i.pxAlign}if(Be){let p=wr(i,f);Le.splice(f,0,p[0]),tn.splice(f,0,p[1]),oe.values.push(null)}if(ft){$e.splice(f,0,null);let p=null;go?f==0&&(p=wi(i,f)):f>0&&(p=wi(i,f)),It.splice(f,0,p),_o.splice(f,0,0),vo.splice(f,0,0)}Qe("addSeries",f)}function cf(i,f){f=f??y.length,i=r==1?Qs(i,f,zc,Yc):Qs(i,f,{},qc),y.splice(f,0,i),bi(y[f],f)}o.addSeries=cf;function uf(i){if(y.splice(i,1),Be){oe.values.splice(i,1),tn.splice(i,1);let f=Le.splice(i,1)[0];po(null,f.firstChild),f.remove()}ft&&($e.splice(i,1),It.splice(i,1)[0].remove(),_o.splice(i,1),vo.splice(i,1)),Qe("delSeries",i)}o.delSeries=uf;let Un=[!1,!1,!1,!1];function ff(i,f){if(i._show=i.show,i.show){let p=i.side%2,m=k[i.scale];m==null&&(i.scale=p?y[1].scale:I,m=k[i.scale]);let _=m.time;i.size=le(i.size),i.space=le(i.space),i.rotate=le(i.rotate),Ln(i.incrs)&&i.incrs.forEach(S=>{!Dn.has(S)&&Dn.set(S,cu(S))}),i.incrs=le(i.incrs||(m.distr==2?tm:_?E==1?om:sm:lo)),i.splits=le(i.splits||(_&&m.distr==1?vt:m.distr==3?qs:m.distr==4?xm:Sm)),i.stroke=le(i.stroke),i.grid.stroke=le(i.grid.stroke),i.ticks.stroke=le(i.ticks.stroke),i.border.stroke=le(i.border.stroke);let b=i.values;i.values=Ln(b)&&!Ln(b[0])?le(b):_?Ln(b)?Fc(se,Hc(b,V)):Nc(b)?cm(se,b):b||Ce:b||ym,i.filter=le(i.filter||(m.distr>=3&&m.log==10?Cm:m.distr==3&&m.log==2?Em:iu)),i.font=eu(i.font),i.labelFont=eu(i.labelFont),i._size=i.size(o,null,f,0),i._space=i._rotate=i._incrs=i._found=i._splits=i._values=null,i._size>0&&(Un[f]=!0,i._el=jt(fp,g))}}function Go(i,f,p,m){let[_,b,S,T]=p,M=f%2,D=0;return M==0&&(T||b)&&(D=f==0&&!_||f==2&&!S?je(Vc.size/3):0),M==1&&(_||S)&&(D=f==1&&!b||f==3&&!T?je(Wc.size/2):0),D}let yi=o.padding=(e.padding||[Go,Go,Go,Go]).map(i=>le(ce(i,Go))),Sn=o._padding=yi.map((i,f)=>i(o,f,Un,0)),nt,qe=null,Ye=null,Sr=r==1?y[0].idxs:null,Yt=null,qo=!1;function Si(i,f){if(t=i??[],o.data=o._data=t,r==2){nt=0;for(let p=1;p<y.length;p++)nt+=t[p][0].length}else{t.length==0&&(o.data=o._data=t=[[]]),Yt=t[0],nt=Yt.length;let p=t;if(G==2){p=t.slice();let m=p[0]=Array(nt);for(let _=0;_<nt;_++)m[_]=_}o._data=t=p}if(bo(!0),Qe("setData"),G==2&&(ho=!0),f!==!1){let p=A;p.auto(o,qo)?Ll():kn(I,p.min,p.max),Fn=Fn||B.left>=0,Rt=!0,yo()}}o.setData=Si;function Ll(){qo=!0;let i,f;r==1&&(nt>0?(qe=Sr[0]=0,Ye=Sr[1]=nt-1,i=t[0][qe],f=t[0][Ye],G==2?(i=qe,f=Ye):i==f&&(G==3?[i,f]=_l(i,i,A.log,!1):G==4?[i,f]=ti(i,i,A.log,!1):A.time?f=i+je(86400/E):[i,f]=hl(i,f,ni,!0))):(qe=Sr[0]=i=null,Ye=Sr[1]=f=null)),kn(I,i,f)}let xr,wo,Dl,Nl,Ol,Rl,Il,Hl,Fl,bt;function xi(i,f,p,m,_,b){i??=gc,p??=ri,m??="butt",_??=gc,b??="round",i!=xr&&($.strokeStyle=xr=i),_!=wo&&($.fillStyle=wo=_),f!=Dl&&($.lineWidth=Dl=f),b!=Ol&&($.lineJoin=Ol=b),m!=Rl&&($.lineCap=Rl=m),p!=Nl&&$.setLineDash(Nl=p)}function ki(i,f,p,m){f!=wo&&($.fillStyle=wo=f),i!=Il&&($.font=Il=i),p!=Hl&&($.textAlign=Hl=p),m!=Fl&&($.textBaseline=Fl=m)}function Bl(i,f,p,m,_=0){if(m.length>0&&i.auto(o,qo)&&(f==null||f.min==null)){let b=ce(qe,0),S=ce(Ye,m.length-1),T=p.min==null?Cp(m,b,S,_,i.distr==3):[p.min,p.max];i.min=en(i.min,p.min=T[0]),i.max=_t(i.max,p.max=T[1])}}let Ti={min:null,max:null};function df(){for(let m in k){let _=k[m];z[m]==null&&(_.min==null||z[I]!=null&&_.auto(o,qo))&&(z[m]=Ti)}for(let m in k){let _=k[m];z[m]==null&&_.from!=null&&z[_.from]!=null&&(z[m]=Ti)}z[I]!=null&&bo(!0);let i={};for(let m in z){let _=z[m];if(_!=null){let b=i[m]=Fo(k[m],Rp);if(_.min!=null)Fe(b,_);else if(m!=I||r==2)if(nt==0&&b.from==null){let S=b.range(o,null,null,m);b.min=S[0],b.max=S[1]}else b.min=we,b.max=-we}}if(nt>0){y.forEach((m,_)=>{if(r==1){let b=m.scale,S=z[b];if(S==null)return;let T=i[b];if(_==0){let M=T.range(o,T.min,T.max,b);T.min=M[0],T.max=M[1],qe=Xt(T.min,t[0]),Ye=Xt(T.max,t[0]),Ye-qe>1&&(t[0][qe]<T.min&&qe++,t[0][Ye]>T.max&&Ye--),m.min=Yt[qe],m.max=Yt[Ye]}else m.show&&m.auto&&Bl(T,S,m,t[_],m.sorted);m.idxs[0]=qe,m.idxs[1]=Ye}else if(_>0&&m.show&&m.auto){let[b,S]=m.facets,T=b.scale,M=S.scale,[D,O]=t[_],H=i[T],J=i[M];H!=null&&Bl(H,z[T],b,D,b.sorted),J!=null&&Bl(J,z[M],S,O,S.sorted),m.min=S.min,m.max=S.max}});for(let m in i){let _=i[m],b=z[m];if(_.from==null&&(b==null||b.min==null)){let S=_.range(o,_.min==we?null:_.min,_.max==-we?null:_.max,m);_.min=S[0],_.max=S[1]}}}for(let m in i){let _=i[m];if(_.from!=null){let b=i[_.from];if(b.min==null)_.min=_.max=null;else{let S=_.range(o,b.min,b.max,m);_.min=S[0],_.max=S[1]}}}let f={},p=!1;for(let m in i){let _=i[m],b=k[m];if(b.min!=_.min||b.max!=_.max){b.min=_.min,b.max=_.max;let S=b.distr;b._min=S==3?wn(b.min):S==4?Hs(b.min,b.asinh):S==100?b.fwd(b.min):b.min,b._max=S==3?wn(b.max):S==4?Hs(b.max,b.asinh):S==100?b.fwd(b.max):b.max,f[m]=p=!0}}if(p){y.forEach((m,_)=>{r==2?_>0&&f.y&&(m._paths=null):f[m.scale]&&(m._paths=null)});for(let m in f)ho=!0,Qe("setScale",m);ft&&B.left>=0&&(Fn=Rt=!0)}for(let m in z)z[m]=null}function pf(i){let f=Gs(qe-1,0,nt-1),p=Gs(Ye+1,0,nt-1);for(;i[f]==null&&f>0;)f--;for(;i[p]==null&&p<nt-1;)p++;return[f,p]}function mf(){if(nt>0){let i=y.some(f=>f._focus)&&bt!=on.alpha;i&&($.globalAlpha=bt=on.alpha),y.forEach((f,p)=>{if(p>0&&f.show&&(Ci(p,!1),Ci(p,!0),f._paths==null)){let m=bt;bt!=f.alpha&&($.globalAlpha=bt=f.alpha);let _=r==2?[0,t[p][0].length-1]:pf(t[p]);f._paths=f.paths(o,p,_[0],_[1]),bt!=m&&($.globalAlpha=bt=m)}}),y.forEach((f,p)=>{if(p>0&&f.show){let m=bt;bt!=f.alpha&&($.globalAlpha=bt=f.alpha),f._paths!=null&&Ei(p,!1);{let _=f._paths!=null?f._paths.gaps:null,b=f.points.show(o,p,qe,Ye,_),S=f.points.filter(o,p,b,_);(b||S)&&(f.points._paths=f.points.paths(o,p,qe,Ye,S),Ei(p,!0))}bt!=m&&($.globalAlpha=bt=m),Qe("drawSeries",p)}}),i&&($.globalAlpha=bt=1)}}function Ci(i,f){let p=f?y[i].points:y[i];p._stroke=p.stroke(o,i),p._fill=p.fill(o,i)}function Ei(i,f){let p=f?y[i].points:y[i],{stroke:m,fill:_,clip:b,flags:S,_stroke:T=p._stroke,_fill:M=p._fill,_width:D=p.width}=p._paths;D=be(D*fe,3);let O=null,H=D%2/2;f&&M==null&&(M=D>0?"#fff":T);let J=p.pxAlign==1&&H>0;if(J&&$.translate(H,H),!f){let ue=Tt-D/2,ae=Ot-D/2,re=wt+D,Y=qt+D;O=new Path2D,O.rect(ue,ae,re,Y)}f?Ul(T,D,p.dash,p.cap,M,m,_,S,b):hf(i,T,D,p.dash,p.cap,M,m,_,S,O,b),J&&$.translate(-H,-H)}function hf(i,f,p,m,_,b,S,T,M,D,O){let H=!1;M!=0&&Z.forEach((J,ue)=>{if(J.series[0]==i){let ae=y[J.series[1]],re=t[J.series[1]],Y=(ae._paths||_r).band;Ln(Y)&&(Y=J.dir==1?Y[0]:Y[1]);let U,ke=null;ae.show&&Y&&Mp(re,qe,Ye)?(ke=J.fill(o,ue)||b,U=ae._paths.clip):Y=null,Ul(f,p,m,_,ke,S,T,M,D,O,U,Y),H=!0}}),H||Ul(f,p,m,_,b,S,T,M,D,O)}let Mi=Bo|Ks;function Ul(i,f,p,m,_,b,S,T,M,D,O,H){xi(i,f,p,m,_),(M||D||H)&&($.save(),M&&$.clip(M),D&&$.clip(D)),H?(T&Mi)==Mi?($.clip(H),O&&$.clip(O),Tr(_,S),kr(i,b,f)):T&Ks?(Tr(_,S),$.clip(H),kr(i,b,f)):T&Bo&&($.save(),$.clip(H),O&&$.clip(O),Tr(_,S),$.restore(),kr(i,b,f)):(Tr(_,S),kr(i,b,f)),(M||D||H)&&$.restore()}function kr(i,f,p){p>0&&(f instanceof Map?f.forEach((m,_)=>{$.strokeStyle=xr=_,$.stroke(m)}):f!=null&&i&&$.stroke(f))}function Tr(i,f){f instanceof Map?f.forEach((p,m)=>{$.fillStyle=wo=m,$.fill(p)}):f!=null&&i&&$.fill(f)}function $f(i,f,p,m){let _=P[i],b;if(m<=0)b=[0,0];else{let S=_._space=_.space(o,i,f,p,m),T=_._incrs=_.incrs(o,i,f,p,m,S);b=Jm(f,p,T,m,S)}return _._found=b}function Vl(i,f,p,m,_,b,S,T,M,D){let O=S%2/2;C==1&&$.translate(O,O),xi(T,S,M,D,T),$.beginPath();let H,J,ue,ae,re=_+(m==0||m==3?-b:b);p==0?(J=_,ae=re):(H=_,ue=re);for(let Y=0;Y<i.length;Y++)f[Y]!=null&&(p==0?H=ue=i[Y]:J=ae=i[Y],$.moveTo(H,J),$.lineTo(ue,ae));$.stroke(),C==1&&$.translate(-O,-O)}function gf(i){let f=!0;return P.forEach((p,m)=>{if(!p.show)return;let _=k[p.scale];if(_.min==null){p._show&&(f=!1,p._show=!1,bo(!1));return}else p._show||(f=!1,p._show=!0,bo(!1));let b=p.side,S=b%2,{min:T,max:M}=_,[D,O]=$f(m,T,M,S==0?te:R);if(O==0)return;let H=_.distr==2,J=p._splits=p.splits(o,m,T,M,D,O,H),ue=_.distr==2?J.map(U=>Yt[U]):J,ae=_.distr==2?Yt[J[1]]-Yt[J[0]]:D,re=p._values=p.values(o,p.filter(o,ue,m,O,ae),m,O,ae);p._rotate=b==2?p.rotate(o,re,m,O):0;let Y=p._size;p._size=Wt(p.size(o,re,m,i)),Y!=null&&p._size!=Y&&(f=!1)}),f}function _f(i){let f=!0;return yi.forEach((p,m)=>{let _=p(o,m,Un,i);_!=Sn[m]&&(f=!1),Sn[m]=_}),f}function vf(){for(let i=0;i<P.length;i++){let f=P[i];if(!f.show||!f._show)continue;let p=f.side,m=p%2,_,b,S=f.stroke(o,i),T=p==0||p==3?-1:1,[M,D]=f._found;if(f.label!=null){let mt=f.labelGap*T,Mt=je((f._lpos+mt)*fe);ki(f.labelFont[0],S,"center",p==2?"top":$c),$.save(),m==1?(_=b=0,$.translate(Mt,je(Ot+qt/2)),$.rotate((p==3?-pl:pl)/2)):(_=je(Tt+wt/2),b=Mt);let jn=lu(f.label)?f.label(o,i,M,D):f.label;$.fillText(jn,_,b),$.restore()}if(D==0)continue;let O=k[f.scale],H=m==0?wt:qt,J=m==0?Tt:Ot,ue=f._splits,ae=O.distr==2?ue.map(mt=>Yt[mt]):ue,re=O.distr==2?Yt[ue[1]]-Yt[ue[0]]:M,Y=f.ticks,U=f.border,ke=Y.show?Y.size:0,De=je(ke*fe),Ze=je((f.alignTo==2?f._size-ke-f.gap:f.gap)*fe),ge=f._rotate*-pl/180,Ne=x(f._pos*fe),Ct=(De+Ze)*T,pt=Ne+Ct;b=m==0?pt:0,_=m==1?pt:0;let Ht=f.font[0],Kt=f.align==1?No:f.align==2?Os:ge>0?No:ge<0?Os:m==0?"center":p==3?Os:No,sn=ge||m==1?"middle":p==2?"top":$c;ki(Ht,S,Kt,sn);let Et=f.font[1]*f.lineGap,Ft=ue.map(mt=>x(a(mt,O,H,J))),Jt=f._values;for(let mt=0;mt<Jt.length;mt++){let Mt=Jt[mt];if(Mt!=null){m==0?_=Ft[mt]:b=Ft[mt],Mt=""+Mt;let jn=Mt.indexOf(`
`)==-1?[Mt]:Mt.split(/\n/gm);for(let ht=0;ht<jn.length;ht++){let Yi=jn[ht];ge?($.save(),$.translate(_,b+ht*Et),$.rotate(ge),$.fillText(Yi,0,0),$.restore()):$.fillText(Yi,_,b+ht*Et)}}}Y.show&&Vl(Ft,Y.filter(o,ae,i,D,re),m,p,Ne,De,be(Y.width*fe,3),Y.stroke(o,i),Y.dash,Y.cap);let an=f.grid;an.show&&Vl(Ft,an.filter(o,ae,i,D,re),m,m==0?2:1,m==0?Ot:Tt,m==0?qt:wt,be(an.width*fe,3),an.stroke(o,i),an.dash,an.cap),U.show&&Vl([Ne],[1],m==0?1:0,m==0?1:2,m==1?Ot:Tt,m==1?qt:wt,be(U.width*fe,3),U.stroke(o,i),U.dash,U.cap)}Qe("drawAxes")}function bo(i){y.forEach((f,p)=>{p>0&&(f._paths=null,i&&(r==1?(f.min=null,f.max=null):f.facets.forEach(m=>{m.min=null,m.max=null})))})}let Cr=!1,zl=!1,Yo=[];function wf(){zl=!1;for(let i=0;i<Yo.length;i++)Qe(...Yo[i]);Yo.length=0}function yo(){Cr||(zp(Ai),Cr=!0)}function bf(i,f=!1){Cr=!0,zl=f,i(o),Ai(),f&&Yo.length>0&&queueMicrotask(wf)}o.batch=bf;function Ai(){if(Al&&(df(),Al=!1),ho&&(rf(),ho=!1),br){if(Te(v,No,ye),Te(v,"top",Ue),Te(v,mr,te),Te(v,hr,R),Te(w,No,ye),Te(w,"top",Ue),Te(w,mr,te),Te(w,hr,R),Te(g,mr,hn),Te(g,hr,Rn),h.width=je(hn*fe),h.height=je(Rn*fe),P.forEach(({_el:i,_show:f,_size:p,_pos:m,side:_})=>{if(i!=null)if(f){let b=_===3||_===0?p:0,S=_%2==1;Te(i,S?"left":"top",m-b),Te(i,S?"width":"height",p),Te(i,S?"top":"left",S?Ue:ye),Te(i,S?"height":"width",S?R:te),js(i,so)}else Pt(i,so)}),xr=wo=Dl=Ol=Rl=Il=Hl=Fl=Nl=null,bt=1,Qo(!0),ye!=mo||Ue!=In||te!=nn||R!=Hn){bo(!1);let i=te/nn,f=R/Hn;if(ft&&!Fn&&B.left>=0){B.left*=i,B.top*=f,So&&pn(So,je(B.left),0,te,R),xo&&pn(xo,0,je(B.top),te,R);for(let p=0;p<It.length;p++){let m=It[p];m!=null&&(_o[p]*=i,vo[p]*=f,pn(m,Wt(_o[p]),Wt(vo[p]),te,R))}}if(xe.show&&!yr&&xe.left>=0&&xe.width>0){xe.left*=i,xe.width*=i,xe.top*=f,xe.height*=f;for(let p in Kl)Te(Co,p,xe[p])}mo=ye,In=Ue,nn=te,Hn=R}Qe("setSize"),br=!1}hn>0&&Rn>0&&($.clearRect(0,0,h.width,h.height),Qe("drawClear"),W.forEach(i=>i()),Qe("draw")),xe.show&&yr&&(Er(xe),yr=!1),ft&&Fn&&(zn(null,!0,!1),Fn=!1),oe.show&&oe.live&&Rt&&(ql(),Rt=!1),u||(u=!0,o.status=1,Qe("ready")),qo=!1,Cr=!1}o.redraw=(i,f)=>{ho=f||!1,i!==!1?kn(I,A.min,A.max):yo()};function jl(i,f){let p=k[i];if(p.from==null){if(nt==0){let m=p.range(o,f.min,f.max,i);f.min=m[0],f.max=m[1]}if(f.min>f.max){let m=f.min;f.min=f.max,f.max=m}if(nt>1&&f.min!=null&&f.max!=null&&f.max-f.min<1e-16)return;i==I&&p.distr==2&&nt>0&&(f.min=Xt(f.min,t[0]),f.max=Xt(f.max,t[0]),f.min==f.max&&f.max++),z[i]=f,Al=!0,yo()}}o.setScale=jl;let Wl,Gl,So,xo,Pi,Li,ko,To,Di,Ni,Se,Me,xn=!1,ot=B.drag,Ke=ot.x,Je=ot.y;ft&&(B.x&&(Wl=jt(pp,w)),B.y&&(Gl=jt(mp,w)),A.ori==0?(So=Wl,xo=Gl):(So=Gl,xo=Wl),Se=B.left,Me=B.top);let xe=o.select=Fe({show:!0,over:!0,left:0,width:0,top:0,height:0},e.select),Co=xe.show?jt(dp,xe.over?w:v):null;function Er(i,f){if(xe.show){for(let p in i)xe[p]=i[p],p in Kl&&Te(Co,p,i[p]);f!==!1&&Qe("setSelect")}}o.setSelect=Er;function yf(i){if(y[i].show)Be&&js(Le[i],so);else if(Be&&Pt(Le[i],so),ft){let p=go?It[0]:It[i];p!=null&&pn(p,-10,-10,te,R)}}function kn(i,f,p){jl(i,{min:f,max:p})}function rn(i,f,p,m){f.focus!=null&&Cf(i),f.show!=null&&y.forEach((_,b)=>{b>0&&(i==b||i==null)&&(_.show=f.show,yf(b),r==2?(kn(_.facets[0].scale,null,null),kn(_.facets[1].scale,null,null)):kn(_.scale,null,null),yo())}),p!==!1&&Qe("setSeries",i,f),m&&Zo("setSeries",o,i,f)}o.setSeries=rn;function Sf(i,f){Fe(Z[i],f)}function xf(i,f){i.fill=le(i.fill||null),i.dir=ce(i.dir,-1),f=f??Z.length,Z.splice(f,0,i)}function kf(i){i==null?Z.length=0:Z.splice(i,1)}o.addBand=xf,o.setBand=Sf,o.delBand=kf;function Tf(i,f){y[i].alpha=f,ft&&It[i]!=null&&(It[i].style.opacity=f),Be&&Le[i]&&(Le[i].style.opacity=f)}let $n,Tn,Vn,Eo={focus:!0};function Cf(i){if(i!=Vn){let f=i==null,p=on.alpha!=1;y.forEach((m,_)=>{if(r==1||_>0){let b=f||_==0||_==i;m._focus=f?null:b,p&&Tf(_,b?1:on.alpha)}}),Vn=i,p&&yo()}}Be&&$o&&dt(wc,de,i=>{B._lock||(Bn(i),Vn!=null&&rn(null,Eo,!0,Oe.setSeries))});function ln(i,f,p){let m=k[f];p&&(i=i/fe-(m.ori==1?Ue:ye));let _=te;m.ori==1&&(_=R,i=_-i),m.dir==-1&&(i=_-i);let b=m._min,S=m._max,T=i/_,M=b+(S-b)*T,D=m.distr;return D==3?Io(10,M):D==4?Pp(M,m.asinh):D==100?m.bwd(M):M}function Ef(i,f){let p=ln(i,I,f);return Xt(p,t[0],qe,Ye)}o.valToIdx=i=>Xt(i,t[0]),o.posToIdx=Ef,o.posToVal=ln,o.valToPos=(i,f,p)=>k[f].ori==0?l(i,k[f],p?wt:te,p?Tt:0):s(i,k[f],p?qt:R,p?Ot:0),o.setCursor=(i,f,p)=>{Se=i.left,Me=i.top,zn(null,f,p)};function Oi(i,f){Te(Co,No,xe.left=i),Te(Co,mr,xe.width=f)}function Ri(i,f){Te(Co,"top",xe.top=i),Te(Co,hr,xe.height=f)}let Ko=A.ori==0?Oi:Ri,Jo=A.ori==1?Oi:Ri;function Mf(){if(Be&&oe.live)for(let i=r==2?1:0;i<y.length;i++){if(i==0&&Nt)continue;let f=oe.values[i],p=0;for(let m in f)tn[i][p++].firstChild.nodeValue=f[m]}}function ql(i,f){if(i!=null&&(i.idxs?i.idxs.forEach((p,m)=>{$e[m]=p}):Op(i.idx)||$e.fill(i.idx),oe.idx=$e[0]),Be&&oe.live){for(let p=0;p<y.length;p++)(p>0||r==1&&!Nt)&&Af(p,$e[p]);Mf()}Rt=!1,f!==!1&&Qe("setLegend")}o.setLegend=ql;function Af(i,f){let p=y[i],m=i==0&&G==2?Yt:t[i],_;Nt?_=p.values(o,i,f)??yn:(_=p.value(o,f==null?null:m[f],i,f),_=_==null?yn:{_}),oe.values[i]=_}function zn(i,f,p){Di=Se,Ni=Me,[Se,Me]=B.move(o,Se,Me),B.left=Se,B.top=Me,ft&&(So&&pn(So,je(Se),0,te,R),xo&&pn(xo,0,je(Me),te,R));let m,_=qe>Ye;$n=we,Tn=null;let b=A.ori==0?te:R,S=A.ori==1?te:R;if(Se<0||nt==0||_){m=B.idx=null;for(let T=0;T<y.length;T++){let M=It[T];M!=null&&pn(M,-10,-10,te,R)}$o&&rn(null,Eo,!0,i==null&&Oe.setSeries),oe.live&&($e.fill(m),Rt=!0)}else{let T,M,D;r==1&&(T=A.ori==0?Se:Me,M=ln(T,I),m=B.idx=Xt(M,t[0],qe,Ye),D=N(t[0][m],A,b,0));let O=-10,H=-10,J=0,ue=0,ae=!0,re="",Y="";for(let U=r==2?1:0;U<y.length;U++){let ke=y[U],De=$e[U],Ze=De==null?null:r==1?t[U][De]:t[U][1][De],ge=B.dataIdx(o,U,m,M),Ne=ge==null?null:r==1?t[U][ge]:t[U][1][ge];if(Rt=Rt||Ne!=Ze||ge!=De,$e[U]=ge,U>0&&ke.show){let Ct=ge==null?-10:ge==m?D:N(r==1?t[0][ge]:t[U][0][ge],A,b,0),pt=Ne==null?-10:K(Ne,r==1?k[ke.scale]:k[ke.facets[1].scale],S,0);if($o&&Ne!=null){let Ht=A.ori==1?Se:Me,Kt=We(on.dist(o,U,ge,pt,Ht));if(Kt<$n){let sn=on.bias;if(sn!=0){let Et=ln(Ht,ke.scale),Ft=Ne>=0?1:-1,Jt=Et>=0?1:-1;Jt==Ft&&(Jt==1?sn==1?Ne>=Et:Ne<=Et:sn==1?Ne<=Et:Ne>=Et)&&($n=Kt,Tn=U)}else $n=Kt,Tn=U}}if(Rt||go){let Ht,Kt;A.ori==0?(Ht=Ct,Kt=pt):(Ht=pt,Kt=Ct);let sn,Et,Ft,Jt,an,mt,Mt=!0,jn=ct.bbox;if(jn!=null){Mt=!1;let ht=jn(o,U);Ft=ht.left,Jt=ht.top,sn=ht.width,Et=ht.height}else Ft=Ht,Jt=Kt,sn=Et=ct.size(o,U);if(mt=ct.fill(o,U),an=ct.stroke(o,U),go)U==Tn&&$n<=on.prox&&(O=Ft,H=Jt,J=sn,ue=Et,ae=Mt,re=mt,Y=an);else{let ht=It[U];ht!=null&&(_o[U]=Ft,vo[U]=Jt,Cc(ht,sn,Et,Mt),kc(ht,mt,an),pn(ht,Wt(Ft),Wt(Jt),te,R))}}}}if(go){let U=on.prox,ke=Vn==null?$n<=U:$n>U||Tn!=Vn;if(Rt||ke){let De=It[0];De!=null&&(_o[0]=O,vo[0]=H,Cc(De,J,ue,ae),kc(De,re,Y),pn(De,Wt(O),Wt(H),te,R))}}}if(xe.show&&xn)if(i!=null){let[T,M]=Oe.scales,[D,O]=Oe.match,[H,J]=i.cursor.sync.scales,ue=i.cursor.drag;if(Ke=ue._x,Je=ue._y,Ke||Je){let{left:ae,top:re,width:Y,height:U}=i.select,ke=i.scales[H].ori,De=i.posToVal,Ze,ge,Ne,Ct,pt,Ht=T!=null&&D(T,H),Kt=M!=null&&O(M,J);Ht&&Ke?(ke==0?(Ze=ae,ge=Y):(Ze=re,ge=U),Ne=k[T],Ct=N(De(Ze,H),Ne,b,0),pt=N(De(Ze+ge,H),Ne,b,0),Ko(en(Ct,pt),We(pt-Ct))):Ko(0,b),Kt&&Je?(ke==1?(Ze=ae,ge=Y):(Ze=re,ge=U),Ne=k[M],Ct=K(De(Ze,J),Ne,S,0),pt=K(De(Ze+ge,J),Ne,S,0),Jo(en(Ct,pt),We(pt-Ct))):Jo(0,S)}else Jl()}else{let T=We(Di-Pi),M=We(Ni-Li);if(A.ori==1){let J=T;T=M,M=J}Ke=ot.x&&T>=ot.dist,Je=ot.y&&M>=ot.dist;let D=ot.uni;D!=null?Ke&&Je&&(Ke=T>=D,Je=M>=D,!Ke&&!Je&&(M>T?Je=!0:Ke=!0)):ot.x&&ot.y&&(Ke||Je)&&(Ke=Je=!0);let O,H;Ke&&(A.ori==0?(O=ko,H=Se):(O=To,H=Me),Ko(en(O,H),We(H-O)),Je||Jo(0,S)),Je&&(A.ori==1?(O=ko,H=Se):(O=To,H=Me),Jo(en(O,H),We(H-O)),Ke||Ko(0,b)),!Ke&&!Je&&(Ko(0,0),Jo(0,0))}if(ot._x=Ke,ot._y=Je,i==null){if(p){if(qi!=null){let[T,M]=Oe.scales;Oe.values[0]=T!=null?ln(A.ori==0?Se:Me,T):null,Oe.values[1]=M!=null?ln(A.ori==1?Se:Me,M):null}Zo(Rs,o,Se,Me,te,R,m)}if($o){let T=p&&Oe.setSeries,M=on.prox;Vn==null?$n<=M&&rn(Tn,Eo,!0,T):$n>M?rn(null,Eo,!0,T):Tn!=Vn&&rn(Tn,Eo,!0,T)}}Rt&&(oe.idx=m,ql()),f!==!1&&Qe("setCursor")}let Cn=null;Object.defineProperty(o,"rect",{get(){return Cn==null&&Qo(!1),Cn}});function Qo(i=!1){i?Cn=null:(Cn=w.getBoundingClientRect(),Qe("syncRect",Cn))}function Ii(i,f,p,m,_,b,S){B._lock||xn&&i!=null&&i.movementX==0&&i.movementY==0||(Yl(i,f,p,m,_,b,S,!1,i!=null),i!=null?zn(null,!0,!0):zn(f,!0,!1))}function Yl(i,f,p,m,_,b,S,T,M){if(Cn==null&&Qo(!1),Bn(i),i!=null)p=i.clientX-Cn.left,m=i.clientY-Cn.top;else{if(p<0||m<0){Se=-10,Me=-10;return}let[D,O]=Oe.scales,H=f.cursor.sync,[J,ue]=H.values,[ae,re]=H.scales,[Y,U]=Oe.match,ke=f.axes[0].side%2==1,De=A.ori==0?te:R,Ze=A.ori==1?te:R,ge=ke?b:_,Ne=ke?_:b,Ct=ke?m:p,pt=ke?p:m;if(ae!=null?p=Y(D,ae)?a(J,k[D],De,0):-10:p=De*(Ct/ge),re!=null?m=U(O,re)?a(ue,k[O],Ze,0):-10:m=Ze*(pt/Ne),A.ori==1){let Ht=p;p=m,m=Ht}}M&&(f==null||f.cursor.event.type==Rs)&&((p<=1||p>=te-1)&&(p=ro(p,te)),(m<=1||m>=R-1)&&(m=ro(m,R))),T?(Pi=p,Li=m,[ko,To]=B.move(o,p,m)):(Se=p,Me=m)}let Kl={width:0,height:0,left:0,top:0};function Jl(){Er(Kl,!1)}let Hi,Fi,Bi,Ui;function Vi(i,f,p,m,_,b,S){xn=!0,Ke=Je=ot._x=ot._y=!1,Yl(i,f,p,m,_,b,S,!0,!1),i!=null&&(dt(Is,Vs,zi,!1),Zo(_c,o,ko,To,te,R,null));let{left:T,top:M,width:D,height:O}=xe;Hi=T,Fi=M,Bi=D,Ui=O}function zi(i,f,p,m,_,b,S){xn=ot._x=ot._y=!1,Yl(i,f,p,m,_,b,S,!1,!0);let{left:T,top:M,width:D,height:O}=xe,H=D>0||O>0,J=Hi!=T||Fi!=M||Bi!=D||Ui!=O;if(H&&J&&Er(xe),ot.setScale&&H&&J){let ue=T,ae=D,re=M,Y=O;if(A.ori==1&&(ue=M,ae=O,re=T,Y=D),Ke&&kn(I,ln(ue,I),ln(ue+ae,I)),Je)for(let U in k){let ke=k[U];U!=I&&ke.from==null&&ke.min!=we&&kn(U,ln(re+Y,U),ln(re,U))}Jl()}else B.lock&&(B._lock=!B._lock,zn(f,!0,i!=null));i!=null&&(po(Is,Vs),Zo(Is,o,Se,Me,te,R,null))}function Pf(i,f,p,m,_,b,S){if(B._lock)return;Bn(i);let T=xn;if(xn){let M=!0,D=!0,O=10,H,J;A.ori==0?(H=Ke,J=Je):(H=Je,J=Ke),H&&J&&(M=Se<=O||Se>=te-O,D=Me<=O||Me>=R-O),H&&M&&(Se=Se<ko?0:te),J&&D&&(Me=Me<To?0:R),zn(null,!0,!0),xn=!1}Se=-10,Me=-10,$e.fill(null),zn(null,!0,!0),T&&(xn=T)}function ji(i,f,p,m,_,b,S){B._lock||(Bn(i),Ll(),Jl(),i!=null&&Zo(bc,o,Se,Me,te,R,null))}function Wi(){P.forEach(Qm),Pl(o.width,o.height,!0)}io(ml,Ro,Wi);let Mo={};Mo.mousedown=Vi,Mo.mousemove=Ii,Mo.mouseup=zi,Mo.dblclick=ji,Mo.setSeries=(i,f,p,m)=>{let _=Oe.match[2];p=_(o,f,p),p!=-1&&rn(p,m,!0,!1)},ft&&(dt(_c,w,Vi),dt(Rs,w,Ii),dt(vc,w,i=>{Bn(i),Qo(!1)}),dt(wc,w,Pf),dt(bc,w,ji),Js.add(o),o.syncRect=Qo);let Mr=o.hooks=e.hooks||{};function Qe(i,f,p){zl?Yo.push([i,f,p]):i in Mr&&Mr[i].forEach(m=>{m.call(null,o,f,p)})}(e.plugins||[]).forEach(i=>{for(let f in i.hooks)Mr[f]=(Mr[f]||[]).concat(i.hooks[f])});let Gi=(i,f,p)=>p,Oe=Fe({key:null,setSeries:!1,filters:{pub:Lc,sub:Lc},scales:[I,y[1]?y[1].scale:null],match:[Dc,Dc,Gi],values:[null,null]},B.sync);Oe.match.length==2&&Oe.match.push(Gi),B.sync=Oe;let qi=Oe.key,Ql=Mu(qi);function Zo(i,f,p,m,_,b,S){Oe.filters.pub(i,f,p,m,_,b,S)&&Ql.pub(i,f,p,m,_,b,S)}Ql.sub(o);function Lf(i,f,p,m,_,b,S){Oe.filters.sub(i,f,p,m,_,b,S)&&Mo[i](null,f,p,m,_,b,S)}o.pub=Lf;function Df(){Ql.unsub(o),Js.delete(o),On.clear(),Ws(ml,Ro,Wi),d.remove(),de?.remove(),Qe("destroy")}o.destroy=Df;function Zl(){Qe("init",e,t),Si(t||e.data,!1),z[I]?jl(I,z[I]):Ll(),yr=xe.show&&(xe.width>0||xe.height>0),Fn=Rt=!0,Pl(e.width,e.height)}return y.forEach(bi),P.forEach(ff),n?n instanceof HTMLElement?(n.appendChild(d),Zl()):n(o,Zl):Zl(),o}Ge.assign=Fe;Ge.fmtNum=oi;Ge.rangeNum=hl;Ge.rangeLog=_l;Ge.rangeAsinh=ti;Ge.orient=co;Ge.pxRatio=fe;Ge.join=Vp;Ge.fmtDate=li,Ge.tzDate=Xp;Ge.sync=Mu;{Ge.addGap=Om,Ge.clipGaps=bl;let e=Ge.paths={points:Ou};e.linear=Iu,e.stepped=Hm,e.bars=Fm,e.spline=Um}var Nn=["handled","deferred","failed","rejected"],Zm=170,kl=24,Xm=3,eh="12px system-ui, sans-serif";function Uu({start:e,series:t}){let[n,o]=q(null),r=a=>Date.parse(e)+a*6e4,l=a=>n===null?cn(t[a]):t[a][n],s=Nn.every(a=>cn(t[a])===0);return c`<div class="chart">
    <dl class="stats">
      ${Nn.map(a=>c`<div><dt><span class="swatch ${a}" />${a}</dt><dd>${F(l(a))}</dd></div>`)}
    </dl>
    <p class="note">
      ${n===null?"Outcomes per minute":`Outcomes at ${jr(r(n))}`}
      ${s&&": none in the last hour"}
    </p>
    <${nh} series=${t} timeOf=${r} onPoint=${o} />
    <${th} deployments=${t.deployments} timeOf=${r} />
  </div>`}function Vu({series:e}){if(!e)return c`<svg class="sparkline" aria-hidden="true" />`;let t=ju(e),n=(kl-2)/Math.max(1,...t.flat()),o=(s,a)=>s?`M${a+.5} ${kl}v${-Math.max(1,s*n)}`:"",r=e.deployments.map(({minute:s})=>`M${s+.5} 0V${kl}`),l=Nn.map((s,a)=>c`<path class=${s} d=${t[a].map(o).join("")} />`);return c`<svg
    class="sparkline"
    viewBox="0 0 ${e.handled.length} ${kl}"
    preserveAspectRatio="none"
    role="img"
    aria-label=${zu(e)}
  >
    ${l.reverse()}
    <path class="deployment" d=${r.join("")} />
  </svg>`}function zu(e){return`Last hour: ${Nn.map(n=>`${F(cn(e[n]))} ${n}`).join(", ")}, ${Ae(e.deployments.length,"deployment")}`}function ju(e){let t=e.handled.map(()=>0),n=(o,r)=>o>0?t[r]+=o:null;return Nn.map(o=>e[o].map(n))}function th({deployments:e,timeOf:t}){if(e.length===0)return null;let n=e.toSorted((r,l)=>l.minute-r.minute).slice(0,Xm),o=e.length-n.length;return c`<ul class="deployments" aria-label="Deployments">
    ${n.map(({minute:r,handler:l,version:s})=>c`<li>
        <span class="swatch deployment" />
        <${un} name=${l} /> <${st} digest=${s} />
        ${` became active at ${jr(t(r))}`}
      </li>`)}
    ${o>0&&c`<li>and ${Ae(o,"earlier change")}</li>`}
  </ul>`}function nh({series:e,timeOf:t,onPoint:n}){let o=Ve(),r=Ve(),l=Ve();return l.current=e.deployments,tt(()=>{let s=()=>({width:o.current.clientWidth,height:Zm});r.current=new Ge({...s(),...oh(l,n)},null,o.current);let a=new ResizeObserver(()=>r.current.setSize(s()));a.observe(o.current);let u=matchMedia("(prefers-color-scheme: dark)");return u.onchange=()=>r.current.redraw(),()=>{a.disconnect(),u.onchange=null,r.current.destroy()}},[]),tt(()=>{let s=e.handled.map((a,u)=>t(u)/1e3);r.current.setData([s,...ju(e).reverse()])},[e]),c`<div class="plot" ref=${o} role="img" aria-label=${zu(e)} />`}function Tl(e){return()=>getComputedStyle(document.documentElement).getPropertyValue(`--${e}`)}function oh(e,t){let n={stroke:Tl("muted"),font:eh,ticks:{show:!1}},o={paths:Ge.paths.bars({size:[.72]}),width:0,points:{show:!1}},r=Array.from({length:10},(l,s)=>[1,2,5].map(a=>a*10**s));return{padding:[10,12,0,0],legend:{show:!1},cursor:{y:!1,points:{show:!1},drag:{x:!1,y:!1}},scales:{x:{range:(l,s,a)=>[s-30,a+30]},y:{range:(l,s,a)=>[0,Math.max(4,a*1.05)]}},axes:[{...n,size:28,space:70,grid:{show:!1},values:(l,s)=>s.map(a=>jr(a*1e3))},{...n,size:44,incrs:r.flat(),grid:{stroke:Tl("border"),width:1},values:(l,s)=>s.map(ka)}],series:[{},...Nn.map(l=>({...o,fill:Tl(l)})).reverse()],hooks:{setCursor:[l=>t(l.cursor.idx??null)],draw:[l=>e.current.forEach(({minute:s})=>rh(l,s))]}}}function rh(e,t){let{ctx:n,bbox:o}=e,r=e.valToPos(e.data[0][t],"x",!0),l=Ge.pxRatio;n.save(),n.fillStyle=Tl("text")(),n.fillRect(r-l/2,o.top,l,o.height),n.beginPath(),n.arc(r,o.top,3*l,0,2*Math.PI),n.fill(),n.restore()}var lh=1e4;function di(e){let t=e&&Re("v1/activity",{subscriptions:e.join(",")});return pe(t,{intervalMs:lh,keepsData:!0})}function sh(e){let t=Ve(new Map).current;for(let n of e)t.has(n.name)||t.set(n.name,!n.healthy+!ks(n));return e.toSorted((n,o)=>t.get(o.name)-t.get(n.name))}function jo({subscriptions:e}){let t=sh(e),o=(pe(e.some(Do)?"v1/jobs":null).data?.jobs??[]).some($=>$.operation==="redrive"&&!$.dry_run),r=$=>[$.name,...gn($),$.condition],{rows:l,pager:s,search:a}=rl(t,"subscriptions",r),u=di(l.length>0?l.map($=>$.name).sort():null);if(e.length===0)return c`<${me} title="Subscriptions">
      <${Pe} title="No subscriptions">The operator adds them to the configuration file.<//>
    <//>`;let d=(e.length>1||a.value)&&c`<${dn} ...${a} />`,h=e.some(Gr)?"loads the tenant":"starts";return c`<${me} title="Subscriptions" tools=${d}>
    ${l.length===0?c`<${Pe} title="No subscription matches" />`:c`<${He}
            label="Subscriptions"
            columns=${ah(u.data,o)}
            rows=${l.flatMap($=>[$,...ih($)])}
            rowKey=${$=>$.name}
            isNested=${$=>$.isNested}
          />`}
    ${s}
    <div class="card-footer">
      <p class="note">
        The counts start at 0 when a host ${h}. Waiting is measured about once a minute.
      </p>
      <${fn} needs="operate" action="Pausing and resuming" />
    </div>
  <//>`}function ih(e){let{name:t,handler:n,handlers:o=[],unmatched:r}=e;if(!Pn(n))return[];let l=r>0?[...o,{unmatched:r}]:o,s=a=>({...a,name:`${t}/${a.handler??""}`,isNested:!0});return l.map(s)}function ah(e,t){let n=a=>({title:yt(a),kind:"number",cell:u=>c`<${gt} value=${u[a]} />`}),o=a=>u=>({...u,cell:d=>a(d)?u.cell(d):null}),r=o(a=>!a.isNested),l=[{title:"State",cell:a=>c`<${fh} subscription=${a} hasRedrive=${t} />`},{title:"Rate",kind:"number",cell:a=>Wr(a.messages_per_second)}],s=[n("waiting"),{title:"Last hour",kind:"trend",cell:a=>c`<${Vu} series=${Ya(e,a.name)} />`},{title:"Action",kind:"control",cell:a=>c`<${pi} subscription=${a} />`}];return[{title:"Subscription",kind:"main",cell:a=>c`<${ch} row=${a} />`},...l.map(r),...Nn.map(n).map(o(a=>a.handler)),...s.map(r)]}function ch({row:e}){let{name:t,handler:n,unmatched:o,isNested:r}=e;if(!n)return c`<span class="muted">${F(o)} unmatched</span>`;let l=c`<${un} name=${n} />`;if(r)return l;let s=Pn(n)?Ae(gn(e).length,"handler"):l;return c`<${L} value=${t} max=${140} />
    <div class="secondary">${s}</div>`}function uh(e,t){if(!Do(e))return null;let{in_flight:n}=e;return n>0?`the handler still runs for ${Ae(n,"message")}`:t&&"the handler may still run for a redrive"}function fh({subscription:e,hasRedrive:t}){let n=uh(e,t),{healthy:o,condition:r,problem:l}=e,s=ks(e)?"ok":o?"warning":"error";return c`<${St} level=${s}>${r}<//>
    ${n&&c`<div class="secondary">${n}</div>`}
    ${l&&c`<div class="secondary problem">
        <${L} value=${l} max=${80} />
      </div>`}`}function dh({unconfirmed_hosts:e}){let t=e.join(", ")||"the other hosts";return{error:new Error(`the change is saved, but ${t} may go on as before`),title:"Not confirmed by all hosts"}}function pi({subscription:e}){let[{isBusy:t,failure:n},o]=q({}),{name:r}=e,[l,s]=Do(e)?["resume","DELETE"]:["pause","PUT"],a=`${yt(l)} ${r}`,u=zt(l,{},[r]);async function d(){o({isBusy:!0});try{let $=await Ut(s,ut`v1/subscriptions/${r}/pause`);o({failure:$&&{...dh($),equivalent:u}})}catch($){let g=$.isUnconfirmed?`Not confirmed: ${r} may still ${l}`:`Can't ${l} ${r}`;o({failure:{error:$,title:g,equivalent:u}})}_n()}let h=()=>o({});return c`
    <${X}
      kind="small"
      needs="operate"
      label=${a}
      hint=${u}
      isDisabled=${t}
      onClick=${d}
    >
      ${yt(l)}
    <//>
    ${n&&c`<${eo} title=${n.title} onClose=${h}>
        <${ze} error=${n.error} />
        <${it} text=${n.equivalent} />
        <div class="dialog-actions"><${X} onClick=${h}>Close<//></div>
      <//>`}
  `}var ph=[{title:"Limit",kind:"main",cell:e=>e.name},{title:"Allowed",cell:({allowed:e})=>e==="none"?"no limit":e},{title:"Used",kind:"long",cell:e=>c`<${gh} ...${e} />`},{title:"Times exceeded",kind:"number",cell:e=>c`<${gt} value=${e.trips} />`}];function Wu({name:e,isShared:t}){let n=pe(Mn(e),{intervalMs:At}),o=pe(ut`v1/tenants/${e.split("/")[0]}`,{intervalMs:At}),r=o.data?.plan?"loaded the tenant":"started",l=t?`On this host only, since it ${r}`:`Since the host ${r}`;return c`<${me} title="Usage and limits" tools=${c`<span class="muted">${l}</span>`}>
    ${o.data?.throttled&&c`<${ve} level="warning">The tenant is throttled, because its calls wait too long.<//>`}
    <${Ie} result=${n} what="the usage">
      ${s=>c`<${mh} handler=${s} tenant=${o.data} />`}
    <//>
  <//>`}function mh({handler:e,tenant:t}){let{usage:n,grants:o}=e,r=[["calls",F(n.calls)],["faults",F(cn(Object.values(n.faults)))],["processor time",`${F(n.cpu_seconds)} s`],["instances",F(n.instances)]],l=[...hh(e),...t?$h(t):[]];return c`
    <${Xn} kind="stats" rows=${r} />
    <${He} label="Limits" columns=${ph} rows=${l} rowKey=${s=>s.name} />
    <p class="card-footer note">Grants: <${L} value=${o.join(", ")||"none"} /></p>
  `}function hh({limits:e,usage:t}){let n=l=>({allowed:e[l],trips:t.limit_trips[l]??0}),o=l=>`${hs(l/t.calls)} on average`,r=`longest ${hs(t.duration_peak_seconds)}`;return[{name:"Memory of an instance",...n("memory"),used:`${An(t.memory_peak_bytes)} at most`,share:t.memory_peak_bytes/Ca(e.memory??"")},{name:"Processor time of a call",...n("cpu"),used:t.calls>0&&o(t.cpu_seconds)},{name:"Duration of a call",...n("deadline"),used:t.calls>0&&`${o(t.duration_seconds)}, ${r}`},{name:"Concurrent calls",allowed:e.concurrency,used:`${Ae(t.instances_peak,"instance")} at most`}]}function $h({limits:e,usage:t,running:n,waiting:o}){return[{name:"Concurrent calls of the tenant",allowed:e.concurrency,used:`${F(n)} now, ${F(o)} waiting`,share:n/e.concurrency},{name:"Message rate of the tenant",allowed:e.messages_rate},{name:"Log rate of the tenant",allowed:e.log_rate,used:`${Ae(t.log_dropped,"line")} dropped`}]}function gh({name:e,used:t,share:n}){return t?c`<div class="used">
    ${Number.isFinite(n)&&c`<progress class=${n>=.9?"high":""} aria-label=${e} value=${n} />`}
    ${t}
  </div>`:c`<${gt} />`}var _h=["deploy","rollback","canary-promoted"],vh=10,wh=7,bh=6e5;function Gu({name:e}){let t=pe(`${Mn(e)}/versions`),n=pe(`${Mn(e)}/rollout`),[o,r]=q(null),{desired:l,entries:s}=t.data??{};return c`
    ${l?.canary&&c`<${Th}
        desired=${l}
        entries=${s}
        counts=${n.data?.canary}
        onEnd=${()=>r(l.active)}
      />`}
    <${me} title="Versions" tools=${l?.active&&c`<${yh} rollout=${n} />`}>
      <${Sh} rollout=${n.data} />
      <${Ie} result=${t} what="the versions">
        ${a=>c`<${kh} name=${e} ...${a} onChoose=${r} />`}
      <//>
    <//>
    ${o&&c`<${Eh}
        name=${e}
        digest=${o}
        history=${t.data}
        onClose=${()=>r(null)}
      />`}
  `}function mi(e){return e.findLast(t=>_h.includes(t.kind))}function Cl(e,t){return e.findLast(n=>n.digest===t)}function qu(e,t){let n=Cl(e,t),o=Qn(t);if(n.is_rolled_back){let l=n.error?`This version failed as a canary: ${n.error}`:"This version was rolled back. Activating it may bring its problem back.";return{label:`Activate ${o} again`,warning:l}}let r=mi(e.filter(l=>l.digest===t));return!r||r.is_rolled_back?{label:`Activate ${o}`,warning:"This version was a canary, and was replaced before it was promoted."}:{label:`Roll back to ${o}`}}function Yu({commit:e}){let t=c`<${L} value=${e.slice(0,wh)} />`;return c`Git commit <code title=${e}>${t}</code>
    ${e.endsWith("-dirty")&&c`<br /> with uncommitted changes`}`}function yh({rollout:{data:e,error:t}}){if(!e||t)return t&&c`<span class="muted">The rollout is unknown</span>`;let n=e.hosts.filter(r=>r.state==="running").length,o=e.has_all_hosts?"":"; other hosts may be missing";return c`<span class="muted">
    Runs on ${n} of ${Ae(e.hosts.length,"host")}${o}
  </span>`}function Sh({rollout:e}){if(!e?.desired.active)return null;let t=e.hosts.filter(o=>o.state!=="running"),n=[...t.map(({name:o,problem:r})=>`${o}: ${r??"hasn't loaded it yet"}`),...e.silent_hosts.map(o=>`${o} is silent, and may run an earlier version`)];return n.length===0?null:c`<${ve} level=${t.some(o=>o.state==="failed")?"error":"info"}>
    ${n.map(o=>c`<p><${L} value=${o} max=${300} /></p>`)}
  <//>`}function xh(e,t){let n=t.map((r,l)=>({...r,key:`setting ${l}`})),o=r=>r.number??r.after_entry;return[...e,...n].toSorted((r,l)=>o(r)-o(l)).reverse()}function kh({name:e,desired:t,entries:n,setting_changes:o=[],onChoose:r}){let l=xh(n,o),{rows:s,pager:a}=xt(l,"versions",{pageSize:vh});if(l.length===0)return c`<${Pe} title="No versions yet">Its messages wait for the first deployment.<//>
      <div class="card-footer"><${it} text=${zt("deploy",{handler:e})} /></div>`;let u=w=>t.active&&w===mi(n)?c`<${St} level="ok">active<//>`:t.canary&&w.number===t.number?c`<${St} level="info">canary<//>`:w.is_rolled_back?c`<${St} level="error">rolled back<//>`:w.kind==="canary-started"&&w===Cl(n,w.digest)?c`<${St} level="warning">not promoted<//>`:null,d=w=>c`<${st} digest=${w.digest} /> ${u(w)}
    ${w.commit&&c`<div class="secondary"><${Yu} commit=${w.commit} /></div>`}`,h=w=>{if(w.digest===t.active||w.digest===t.canary?.digest||w!==Cl(n,w.digest))return null;let{label:x,warning:E}=qu(n,w.digest);return c`<${X}
      kind=${E?"small danger":"small"}
      needs="deploy"
      onClick=${()=>r(w.digest)}
    >
      ${x}
    <//>`},$=({name:w,is_set:C})=>c`<${L} value="setting ${w} ${C?"set":"unset"}" max=${200} />`,g=({kind:w,error:C,restored_settings:x=[]})=>c`${w.replaceAll("-"," ")}
    ${x.length>0&&c`<div class="secondary"><${L} value="restored ${x.join(", ")}" max=${200} /></div>`}
    ${C&&c`<div class="secondary">
        <${L} value=${C.split(`
`)[0]} max=${200} />
      </div>`}`;return c`
    <${He} label="Versions" columns=${[{title:"Version",kind:"main id",cell:w=>w.digest&&d(w)},{title:"Number",kind:"number",cell:w=>w.number},{title:"Time",cell:w=>c`<${lt} value=${w.at} />`},{title:"Author",kind:"name",cell:w=>c`<${L} value=${w.author} />`},{title:"Change",kind:"long",cell:w=>w.digest?g(w):$(w)},{title:"Action",kind:"control",cell:w=>w.digest&&h(w)}]} rows=${s} rowKey=${w=>w.number??w.key} />
    ${a}
    <div class="card-footer"><${fn} needs="deploy" action="Changing the version" /></div>
  `}function Th({desired:{active:e,canary:t},entries:n,counts:o,onEnd:r}){let{percent:l,min_messages:s,min_seconds:a}=t.plan,{succeeded:u=0,failed:d=0,inconclusive:h=0,first_failure:$}=o??{},g=(Date.now()-Date.parse(t.started_at))/1e3,v=mi(n),w=[["handled",F(u)],["failed",F(d)],["inconclusive",F(h)]],C=`${F(u)} of ${Ae(s,"message")}`,x=(y,P,k)=>c`<label class="goal">${y}<progress max=${k||1} value=${k?P:1} /></label>`,E=c`<${X} kind="small" needs="deploy" onClick=${r}>Abort canary<//>`;return c`<${me} title="Canary" tools=${E}>
    <div class="comparison">
      <div class="stack tight">
        <h3>Active version <${st} digest=${e} /></h3>
        <p>
          Gets ${100-l}% of the messages, and each one that the canary doesn't acknowledge.
        </p>
        ${v&&c`<p class="muted">
            Since <${lt} value=${v.at} />, by <${L} value=${v.author} />
          </p>`}
      </div>
      <div class="stack tight">
        <h3>Canary <${st} digest=${t.digest} /></h3>
        <p>Gets ${l}% of the messages. It is promoted when it has reached both goals.</p>
        ${o&&c`<${Xn} kind="stats" rows=${w} />`}
        ${o&&x(C,u,s)}
        ${x(`${Zn(g)} of ${Zn(a)}`,g,a)}
        ${$&&c`<${ve} level="warning">
            <strong>First failure:</strong> <${L} value=${$.error} max=${600} />
          <//>`}
      </div>
    </div>
  <//>`}function Ch(e,t){return t===null?`The setting ${e} is unset, as it was then.`:`The setting ${e} is back to "${t}".`}function Eh({name:e,digest:t,history:n,onClose:o}){let[{isBusy:r,result:l,error:s},a]=q({}),[{desired:u,entries:d}]=q(n),h=Cl(d,t),$=h.is_rolled_back,g=t===u.active,{label:v,warning:w}=g?{label:"Abort canary"}:qu(d,t),C=s?.isUnconfirmed?"Not confirmed; check the versions":"The host refused it";async function x(){a({isBusy:!0});try{let k={body:{version:t,expected_number:u.number,force:$},timeoutMs:bh};a({result:await Ut("POST",`${Mn(e)}/rollback`,k)})}catch(P){a({error:P})}_n()}let E=c`<${st} digest=${t} />`,y=`${e}: ${v}`;return l?c`<${eo} title=${y} onClose=${o}>
      <p class="lead" role="status">
        <${vn} level="ok" /><span>Version ${E} is active.</span>
      </p>
      ${Object.entries(l.settings).map(([P,k])=>c`<p>
            <${L} value=${Ch(P,k)} max=${340} />
          </p>`)}
      ${l.warnings.map(P=>c`<${ve} level="warning"><${L} value=${P} max=${600} /><//>`)}
      <p class="muted">The list of versions shows how many hosts run it.</p>
      <div class="dialog-actions"><${X} onClick=${o}>Close<//></div>
    <//>`:c`<${eo} title=${y} onClose=${o}>
    <p>
      ${g?c`Version ${E} gets all messages.`:c`Version ${E} replaces <${st} digest=${u.active} /> on all hosts.`}
      ${u.canary&&" The canary ends."}
      ${!g&&" If it ran before, it gets the settings that it had then."}
      ${" Running calls finish first. Secrets stay the same."}
    </p>
    ${h.commit&&c`<p><${Yu} commit=${h.commit} /></p>`}
    ${w&&c`<${ve} level="warning"><${L} value=${w} max=${340} /><//>`}
    <${ze} error=${s} title=${C} />
    ${r&&c`<p role="status">The host checks the version…</p>`}
    <${it} text=${zt("rollback",{handler:e,force:$},[Qn(t)])} />
    <div class="dialog-actions">
      <${X} onClick=${o}>${r?"Close":"Cancel"}<//>
      <${X}
        kind=${w?"primary danger":"primary"}
        isDisabled=${r||s?.status===409}
        onClick=${x}
      >
        ${v}
      <//>
    </div>
  <//>`}var Mh=[{title:"Failure",kind:"main long",cell:e=>c`<${L} value=${e.detail} max=${600} />`},{title:"Times",kind:"number",cell:e=>c`<${gt} value=${e.times} />`},{title:"Last",cell:e=>c`<${lt} value=${e.at} />`}];function Ku({name:e,status:t}){let n=Vt(e),o=!Br(nr).tenant,r=pe(o?Re("status",{tenant:n}):null),l=r.error?.status===404,s=!l&&r.data||t,a=s.handlers.find($=>$.name===e),u=!a&&(!o||l||!!r.data),d=Qt(t)&&a?[["Tenants",Q.tenants()],[n,Q.tenant(n)]]:[["Handlers",Q.handlers]],h=c`<${L} value=${e} max=${140} />`;return c`
    <${at}
      title=${u?"Unknown handler":e}
      heading=${h}
      parents=${d}
      subtitle=${a&&c`<${Ah} handler=${a} />`}
    >
      ${a&&c`<a class="button" href=${Q.groups({handler:e})}>Show dead letters</a>`}
    <//>
    ${a?c`<${Ph} handler=${a} status=${s} />`:u?c`<div class="card">
              <${Pe} title="Unknown handler">
                This host doesn't have it, or your token can't see it.
              <//>
            </div>`:c`<${Ie} result=${r} what="the handler" />`}
  `}function Ah({handler:e}){let{digest:t,compiling:n}=e;return c`
    <${Ns} handler=${e} />
    ${t&&c` Version <${st} digest=${t} />`}
    ${n&&c` · compiling <${st} digest=${n} />`}
  `}function Ph({handler:e,status:t}){let{name:n,component:o,problem:r,canary_error:l,failed_requests:s}=e,a=t.subscriptions.filter(u=>gn(u).includes(n));return c`
    ${r&&c`<${ve} level="error"><${L} value=${r} /><//>`}
    ${l&&c`<${ve} level="warning">
        <strong>The canary was rolled back:</strong> <${L} value=${l} />
      <//>`}
    ${o?c`<${ve}>
            This handler runs the file <code><${L} value=${o} /></code>, so it has no
            history. To deploy or roll back, the operator replaces that file.
          <//>`:c`<${Gu} name=${n} />`}
    ${a.length>0&&c`<${jo} subscriptions=${a} />`}
    ${s&&c`<${Lh} requests=${s} />`}
    <${mc} handler=${e} />
    <${Wu} name=${n} isShared=${t.hosts?.length>1} />
  `}function Lh({requests:e}){return c`<${me} title="Failed requests and background work">
    <${He}
      label="Failed requests and background work"
      columns=${Mh}
      rows=${e}
      rowKey=${t=>t.detail}
    />
  <//>`}var Dh=25,Nh=10,Oh=["paused","held","over-limit","undeployed"];function Ju({query:e}){let t=e.get("search")??"",[n,o]=q(t);return et(()=>o(t),[t]),et(()=>{if(n===t)return;let r=setTimeout(()=>location.replace(Q.tenants(n)),Kr);return()=>clearTimeout(r)},[n,t]),c`
    <${at} title="Tenants">
      <${dn} label="Search tenants" value=${n} onInput=${o} />
    <//>
    <${Rh} key=${t} search=${t.trim()} />
  `}function Rh({search:e}){let t=El({search:e,attention:!0,limit:Nh}),n=El({search:e,limit:Dh});return c`
    <${hi} list=${t} />
    <${me} title="All tenants">
      <${Qu} label="All tenants" list=${n} empty=${e?"No tenant matches":"No tenants"} />
    <//>
  `}function El(e){let[t,n]=to(`tenants ${JSON.stringify(e)}`,[]),o=e&&Re("v1/tenants",{...e,after:t.at(-1)}),r=pe(o,{intervalMs:At}),{tenants:l=[],next:s}=r.data??{};return{page:r,hasAny:l.length>0||t.length>0,pager:{text:`Page ${F(t.length+1)}`,onPrevious:t.length>0&&(()=>n(t.slice(0,-1))),onNext:s&&(()=>n([...t,s]))}}}function hi({list:e}){if(!e.hasAny&&!e.page.error)return null;let t="Tenants that need attention";return c`<${me} title=${t}>
    <${Qu} label=${t} list=${e} empty="No more tenants" isUrgent />
  <//>`}function Qu({label:e,list:{page:t,pager:n},empty:o,isUrgent:r}){let s=[{title:"Tenant",kind:"main",cell:({name:u})=>c`<a href=${Q.tenant(u)}><${L} value=${u} max=${140} /></a>`},{title:"State",cell:u=>c`<${$i} tenant=${u} isUrgent=${r} />`},{title:"Plan",cell:({plan:u})=>u?c`<${L} value=${u} />`:"\u2013"},{title:"Backlog",kind:"number",cell:u=>c`<${gt} value=${u.backlog} />`}];return c`
    <${Ie} result=${t} what="the tenants">${({tenants:u})=>u.length>0?c`<${He} label=${e} columns=${s} rows=${u} rowKey=${d=>d.name} />`:c`<${Pe} title=${o} />`}<//>
    <${no} label=${e.toLowerCase()} ...${n} />
  `}function $i({tenant:e,isUrgent:t}){let[n,o]=Ih(e,t);return c`<${St} level=${n}>${o}<//>`}function Ih({state:e,condition:t,is_paused:n,problems:o,waits_for:r},l){return e!=="active"?["warning",e]:o>0?["error","has a problem"]:t?[Oh.includes(t)?"warning":"error",t]:n?["warning","paused"]:r?["warning",`waits for ${r.replace("-"," ")}`]:l?["warning","messages wait"]:["info","active"]}var Ml=5,Hh=25,Fh=[{title:"Host",kind:"main",cell:e=>c`<${L} value=${e.name} />`},{title:"State",cell:e=>c`<${Kh} host=${e} />`},{title:"Version",cell:e=>c`<${L} value=${e.version} />`},{title:"Configuration",cell:e=>c`<${st} digest=${e.configuration_digest} />`},{title:"Problems",kind:"long",cell:e=>c`<${Jh} host=${e} />`}];function Zu({status:e,summary:t}){let{subscriptions:n,workers:o,hosts:r=[]}=e.data,l=di([]),s=pe("status?attention=true",{intervalMs:At}),a=Ga(t.data),u=qa(n),d=Qt(e.data),h=El(d?{attention:!0,limit:Ml}:null),$=s.data?.attention??[],g=Math.max(1,r.filter(x=>!x.is_silent).length),v=n.filter(x=>!Po(x.handler)),w=cn(v.map(x=>x.messages_per_second)),C=c`<span class="muted">${Ae(g,"host")} · ${Wr(w)}</span>`;return c`
    <${Bh}
      total=${$.length}
      level=${$[0]?.level}
      hasUrgentTenants=${h.hasAny}
      sources=${[e,t,s,...d?[h.page]:[]]}
      isCertain=${a.length===0&&u.length===0&&!t.data?.has_hidden}
    />
    ${$.length===0&&a.length>0&&c`<${Vh} names=${a} />`}
    ${t.data?.has_hidden&&c`<${As} />`}
    ${o?.warnings.map(x=>c`<${zh} text=${x} />`)}
    ${$.length>0&&c`<${gi} items=${La($,e.data)} />`}
    <${hi} list=${h} />
    <${me} title="Last hour" tools=${C}>
      <${Ie} result=${l} what="the last hour">
        ${({start:x,total:E})=>c`<${Uu} start=${x} series=${E} />`}
      <//>
    <//>
    <${jo} subscriptions=${qr(e.data)} />
    ${u.length>0&&c`<${qh} warnings=${u} />`}
    ${r.length>1&&c`<${Yh} hosts=${r} />`}
  `}function Bh({total:e,level:t,hasUrgentTenants:n,sources:o,isCertain:r}){Jr();let l=Uh(e,t,n,o,r);return ir(e>0?`(${F(e)}) Overview`:"Overview"),c`<div class="headline ${l.level}" aria-live="polite">
    <${vn} level=${l.level} />
    <h1 tabindex="-1">${l.text}</h1>
  </div>`}function Uh(e,t,n,o,r){return e>0?{level:t,text:`${Ae(e,"thing needs","things need")} attention`}:n?{level:"warning",text:"Some tenants need attention"}:o.every(Na)?{level:"ok",text:r?"Everything is all right":"No known problems"}:{level:"unknown",text:o.some(s=>s.error)?"The current state is unknown":"Checking\u2026"}}function Vh({names:e}){return c`<p class="muted">
    <${L} value=${e.join(", ")} max=${140} /> didn't report a number of dead letters.
    ${" "}<a href=${Q.groups()}>A scan finds any that the host doesn't know.</a>
  </p>`}function zh({text:e}){return c`<p><${L} value=${yt(e)} max=${300} />.</p>`}function gi({items:e}){let[t,n]=q(Ml),o=e.length-t;return c`<section class="card" aria-label="Needs attention">
    <ul class="rows">
      ${e.slice(0,t).map(r=>c`<${Wh} key=${jh(r)} item=${r} />`)}
    </ul>
    ${o>0&&c`<div class="pager">
        <span class="grow muted">and ${F(o)} more</span>
        <${X} kind="small" onClick=${()=>n(t+Hh)}>Show more<//>
      </div>`}
  </section>`}function jh({kind:e,subject:t}){return`${e} ${t}`}function Wh({item:e}){let{level:t,subject:n,text:o,detail:r}=e;return c`<li>
    <${vn} level=${t} />
    <p class="grow">
      <strong><${L} value=${n} max=${140} /></strong> ${o}
      ${r&&c`: <span class="muted"><${L} value=${r} max=${300} /></span>`}
    </p>
    <${Gh} item=${e} />
  </li>`}function Gh({item:{kind:e,subscription:t,handler:n,group:o,command:r}}){let l=(s,a)=>c`<a class="button small" href=${s}>${a}</a>`;return e==="paused"?c`<${pi} subscription=${{name:t,condition:e}} />`:e==="dead-letters"?l(o?Q.list({group:o}):Q.groups({handler:n}),"Show dead letters"):r.length>0?c`<${it} text=${za(r)} />`:n&&!Po(n)?l(Q.handler(n),"Show handler"):c`<${it} text=${zt("status",{subscription:t})} />`}function qh({warnings:e}){let{rows:t,pager:n}=xt(e,"warnings"),o=r=>c`<li key=${r}>
      <${vn} level="warning" />
      <p class="grow"><${L} value=${r} max=${1e3} /></p>
    </li>`;return c`<${me} title="Warnings about queues">
    <ul class="rows">
      ${t.map(o)}
    </ul>
    ${n}
  <//>`}function Yh({hosts:e}){let{rows:t,pager:n}=xt(e,"hosts");return c`<${me} title="Hosts">
    <${He} label="Hosts" columns=${Fh} rows=${t} rowKey=${r=>e.indexOf(r)} />
    ${n}
  <//>`}function Kh({host:e}){return e.is_silent?c`<${St} level="error">silent for ${Zn(e.last_seen_seconds)}<//>`:c`<${St} level="ok">running<//>
    ${e.is_this_host&&c` <span class="muted">this host</span>`}`}function Jh({host:{problems:e}}){if(e.length===0)return c`<span class="muted">none</span>`;let t=({text:o})=>c`<p><${L} value=${o} max=${300} /></p>`,n=e.length-Ml;return c`
    ${e.slice(0,Ml).map(t)}
    ${n>0&&c`<p class="muted">and ${F(n)} more</p>`}
  `}var Xu="The host doesn't accept this token.";function ef({reason:e}){let[t,n]=q({}),o=t.problem??e;async function r(l){l.preventDefault();let s=l.target.elements.token.value.trim();if(!/^[ -~]+$/.test(s))return n({problem:Xu});n({isBusy:!0});try{await Ut("GET","v1/caller",{token:s}),Vr(s)}catch(a){n({problem:a.status===401?Xu:a.message})}}return c`<${tf} title="Sign in">
    <${ze} error=${o&&{message:o}} />
    <p>Run this command to sign in:</p>
    <${it} text="pumphouse ui" />
    <form onSubmit=${r}>
      <p>Or paste a token. Only this tab keeps it.</p>
      <label class="field">
        Token
        <input name="token" type="password" autocomplete="off" required />
      </label>
      <${X} type="submit" kind="primary" isDisabled=${t.isBusy}>Sign in<//>
    </form>
  <//>`}function _i({error:e}){return c`<${tf} title="Connecting…" kind=${e?"":"loading"}>
    ${e&&c`<${ze} error=${e} />
      <p>The page keeps trying.</p>
      <${X} onClick=${()=>Kn()}>Sign out<//>`}
  <//>`}function tf({title:e,kind:t="",children:n}){return ir(e),c`<main class="panel ${t}">
    <span class="brand"><img src="ui/icon.svg" alt="" width="28" height="28" />Pumphouse</span>
    <div class="card">
      <h1 tabindex="-1">${e}</h1>
      ${n}
    </div>
  </main>`}function nf({name:e}){let t={intervalMs:At},n=pe(ut`v1/tenants/${e}`,t),o=Re("status",{tenant:e,attention:!0}),r=pe(o,t),l=n.error?.status===404;return c`
    <${at}
      title=${l?"Unknown tenant":e}
      heading=${c`<${L} value=${e} max=${140} />`}
      parents=${[["Tenants",Q.tenants()]]}
      subtitle=${n.data&&!l&&c`<${Qh} tenant=${n.data} />`}
    />
    ${l?c`<div class="card">
            <${Pe} title="Unknown tenant">
              This host doesn't have it, or your token can't see it.
            <//>
          </div>`:c`<${Ie} result=${r} what="the tenant">
            ${s=>c`<${Zh} ...${s} />`}
          <//>`}
  `}function Qh({tenant:e}){let{plan:t,backlog:n}=e;return c`
    <${$i} tenant=${e} />
    ${t&&c` Plan <${L} value=${t} /> · ${Ae(n,"message")} in its backlog`}
  `}function Zh({attention:e,subscriptions:t,handlers:n}){let{rows:o,pager:r}=xt(n,"handlers");return c`
    ${e.length>0&&c`<${gi} items=${e} />`}
    <${jo} subscriptions=${t} />
    ${o.length>0&&c`<${me} title="Handlers"><${Ds} rows=${o} />${r}<//>`}
  `}var Xh="This link has expired or was already used. Run the command again.";function e$(){let{token:e,reason:t}=ya();return t$()?c`<${_i} />`:e?c`<${n$} key=${e} />`:c`<${ef} reason=${t} />`}function t$(){let[e,t]=q(gs);return tt(()=>{addEventListener("hashchange",()=>{let n=gs();n!==null&&t(n)})},[]),tt(()=>{if(e===null)return;let n=o=>o.status===401?Xh:`Can't sign in: ${o.message}`;Ut("POST","v1/sign-in",{body:{code:e},token:null}).then(({token:o})=>Vr(o),o=>{or()||Kn(n(o))}).finally(()=>t(null))},[e]),e!==null}function n$(){let e=pe("v1/caller",{intervalMs:null}),t=pe("status"),n=pe("v1/dead-letters/summary",{intervalMs:At}),o=Oa(),r=!!(e.data&&t.data);return o$(o.path),r?c`<${nr.Provider} value=${e.data}>
    <${r$}
      caller=${e.data}
      section=${o.segments[0]}
      total=${n.data?.total}
      hasTenants=${Qt(t.data)}
    />
    <main class=${t.error?"stale":""}>
      ${t.error&&c`<${l$} status=${t} />`}
      <${s$} key=${o.path} route=${o} status=${t} summary=${n} />
    </main>
  <//>`:c`<${_i} error=${e.error??t.error} />`}function o$(e){let t=Ve(e);et(()=>{t.current!==e&&(t.current=e,scrollTo(0,0),Jn())},[e])}function r$({caller:e,section:t,total:n,hasTenants:o}){let r=s=>t===s?"page":void 0,l=s=>{s.preventDefault(),Jn()};return c`<header>
    <a class="skip button" href=${location.hash||Q.overview} onClick=${l}>
      Skip to content
    </a>
    <span class="brand"><img src="ui/icon.svg" alt="" width="22" height="22" />Pumphouse</span>
    <nav aria-label="Main">
      <a href=${Q.overview} aria-current=${r(void 0)}>Overview</a>
      <a href=${Q.groups()} aria-current=${r("dead-letters")}>
        Dead letters ${n>0&&c`<span class="counter">${F(n)}</span>`}
      </a>
      <a href=${Q.handlers} aria-current=${r("handlers")}>Handlers</a>
      ${o&&c`<a href=${Q.tenants()} aria-current=${r("tenants")}>Tenants</a>`}
    </nav>
    <span class="caller"><${L} value=${e.name} />${e.tenant&&` \xB7 ${e.role}`}</span>
    <${X} kind="quiet small" onClick=${()=>Kn()}>Sign out<//>
  </header>`}function l$({status:{error:e,updatedAt:t}}){Jr();let n=Zn((Date.now()-t)/1e3);return c`<div class="banner">
    <${ve} level="warning">
      <span role="alert">
        <strong>Connection lost:</strong> <${L} value=${e.message} />.
      </span>
      ${` The data is ${n} old. The page keeps trying.`}
    <//>
  </div>`}function s$({route:e,status:t,summary:n}){let[o]=_a(s=>console.error(s)),[r,...l]=e.segments;return o?c`<${at} title="This view has failed" />
      <${ze}
        error=${o}
        title="Reload the page, or use the commands. The error was"
      />`:r?r==="dead-letters"&&l.length<=1?c`<${fc} page=${l[0]} query=${e.query} status=${t.data} />`:r==="handlers"&&l.length===0?c`<${dc} status=${t.data} />`:r==="handlers"?c`<${Ku} name=${l.join("/")} status=${t.data} />`:r==="tenants"&&l.length===0?c`<${Ju} query=${e.query} />`:r==="tenants"&&l.length===1?c`<${nf} name=${l[0]} />`:c`<${at} title="Page not found" />
    <p><a href=${Q.overview}>Go to the overview</a></p>`:c`<${Zu} status=${t} summary=${n} />`}Sa();ia(c`<${e$} />`,document.getElementById("app"));
